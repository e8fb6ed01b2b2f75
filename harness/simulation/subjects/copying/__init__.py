"""Whole copies with any range, selection and target, each compared with a model of the manual.

``topics.py`` fills Kafka, ``specs.py`` draws a spec, ``model.py`` says what that spec has to do, and ``checks.py``
compares. ``acts.py`` has the subject.
"""

from harness.simulation.subjects.copying.acts import Copying

__all__ = ["Copying"]
