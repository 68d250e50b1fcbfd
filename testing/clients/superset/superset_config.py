"""Superset's settings; it keeps its own tables in the same database as what it shows."""

SECRET_KEY = "of no use anywhere but in this test"
SQLALCHEMY_DATABASE_URI = "postgresql://"
WTF_CSRF_ENABLED = False
TALISMAN_ENABLED = False
