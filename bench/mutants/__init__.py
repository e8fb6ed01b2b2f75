"""Measures how many mistakes in the code that guards data the unit tests would catch."""
