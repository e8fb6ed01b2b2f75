"""Brokers that are sick without being fenced, on the nodes of the ``production`` theme and with the real probe.

================  ===========================================================================================
``cluster.py``    the cluster, its probe, and time in small steps
``producers.py``  the writes that make a leader drop its followers, and the outage that they meet
``stops.py``      the checks of every stop of a broker, and of the broker that the Ready condition blames
``episodes.py``   sick leaders, the faults that only look like them, and what people and Sluice do about them
================  ===========================================================================================
"""

from harness.simulation.subjects.sickness.cluster import ProbedCluster
from harness.simulation.subjects.sickness.episodes import SickLeaders
from harness.simulation.subjects.sickness.producers import Producers
from harness.simulation.subjects.sickness.stops import Stops

SICKNESS = (ProbedCluster, Producers, Stops, SickLeaders)
