"""The warnings in the plans of replays: their codes, their sentences, and the form in which they are stored."""
