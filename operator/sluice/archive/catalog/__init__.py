"""Works out what an archive contains: its offsets, the chunks to read for them, its restore points and its damage."""
