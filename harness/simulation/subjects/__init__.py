"""The simulation's subjects. Each defines the random acts for one feature, and the checks of Sluice's behaviour."""
