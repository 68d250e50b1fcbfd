"""Everything that can be altered about a table."""

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects import postgresql

revision = "second"
down_revision = "first"
genre = postgresql.ENUM("epic", "novel", name="genre", create_type=False)


def upgrade():
    genre.create(op.get_bind())
    op.alter_column("author", "name", type_=sa.String(200))
    op.create_unique_constraint("author_name", "author", ["name"])
    op.add_column("book", sa.Column("genre", genre, server_default="novel", nullable=False))
    op.add_column("book", sa.Column("tags", postgresql.ARRAY(sa.Text)))
    op.add_column("book", sa.Column("details", postgresql.JSONB))
    op.add_column("book", sa.Column("price", sa.Numeric(8, 2)))
    op.add_column("book", sa.Column("added", sa.DateTime(timezone=True), server_default=sa.func.now()))
    op.create_check_constraint("price_positive", "book", "price > 0")
    op.create_index("book_title", "book", [sa.text("lower(title)")])
    op.create_index("book_novels", "book", ["author_id"], postgresql_where=sa.text("genre = 'novel'"))


def downgrade():
    op.drop_index("book_novels")
    op.drop_index("book_title")
    op.drop_constraint("price_positive", "book")
    for column in "genre", "tags", "details", "price", "added":
        op.drop_column("book", column)
    op.drop_constraint("author_name", "author")
    op.alter_column("author", "name", type_=sa.String(80))
    genre.drop(op.get_bind())
