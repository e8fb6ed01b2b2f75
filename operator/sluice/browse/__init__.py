"""Looking at a Kafka as a person: its records, timelines and listings, for the terminal and the dashboard alike.

Every request to Kafka has the credentials of a User that the person may use, never the operator's.
"""
