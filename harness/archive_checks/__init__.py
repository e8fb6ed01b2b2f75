"""Independent checks of archives: a second reader, the guide's copy script, and a model of full copies."""
