"""The whole operator in memory: its reconcilers, queue and admission, on doubles of Kubernetes and Kafka.

    python -m harness.simulation --theme retention --seed 1 --histories 20     # --help has more

A seed draws a *history*: acts of users, clients and faults. Checks run after each act. A history that fails is shrunk,
and printed as a story that runs as a test::

    with story("retention", 7) as simulation:
        simulation.retention.hold(name="orders", days=None)
        simulation.faults.skip(time="8d")

=================  =====================================================================================
``simulation.py``  `Simulation`: what subjects use to let time pass, and to report a broken promise
``region.py``      `Region`: a Kubernetes cluster with its operator, in which users act and read
``subject.py``     `Subject` and `action`: how acts and checks are declared
``subjects/``      acts and checks, by subject; checks come from the manual, and import nothing of ``plan``
``themes.py``      the subjects that run together
``history.py``     drawing, repeating and shrinking
``coverage/``      the fields and the pairs of features that histories leave out
``clock.py``       virtual time and seeded chance
``processes.py``   groups of tasks that can be killed; the operator is one
``jobs.py``        the Job controller, whose pods run the product's workers
``obstacles.py``   causes that keep pods from starting
``kubernetes/``    the double of Kubernetes
``kafka/``         the double of Kafka
``bucket.py``      the doubles of a bucket and a key manager
=================  =====================================================================================

Tests and benchmarks that draw no histories also use these modules:

======================  ================================================================================
``archive_builder.py``  builds an archive from given records, without Kafka
``filled_archive.py``   an archive in memory that a test fills in place of the archive writer
``played_kafka.py``     a stub of Kafka for tests of node management, which returns what the test sets
``lifetime.py``         stops an operator after each of its effects in turn, to test that it recovers
======================  ================================================================================
"""
