"""Authors and their books."""

import sqlalchemy as sa
from alembic import op

revision = "first"
down_revision = None


def upgrade():
    op.create_table(
        "author",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("name", sa.String(80), nullable=False),
    )
    op.create_table(
        "book",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("title", sa.Text, nullable=False),
        sa.Column("author_id", sa.Integer, sa.ForeignKey("author.id", name="book_author", ondelete="CASCADE")),
    )
    op.bulk_insert(sa.table("author", sa.column("name")), [{"name": "Homer"}])


def downgrade():
    op.drop_table("book")
    op.drop_table("author")
