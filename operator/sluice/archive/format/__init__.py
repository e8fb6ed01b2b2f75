"""The objects that an archive consists of, such as packs, commits and summaries, and how they are encoded."""
