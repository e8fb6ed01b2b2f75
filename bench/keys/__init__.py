"""Keys are rotated under load and revoked: do clients notice, do brokers restart, and who still gets in?"""
