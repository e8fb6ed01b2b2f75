"""Reads records, timelines and listings from Kafka, for both the terminal and the dashboard. It prints nothing.

Every request to Kafka has the credentials of a User that the person may use, never the operator's.
"""
