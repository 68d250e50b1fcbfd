"""The schema as the program declares it."""

import datetime as dt
import enum
from decimal import Decimal

from sqlalchemy import CheckConstraint, DateTime, Enum, ForeignKey, Index, Numeric, String, Text, func, text
from sqlalchemy.dialects.postgresql import ARRAY, JSONB
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, relationship


class Genre(enum.Enum):
    epic = "epic"
    novel = "novel"


class Base(DeclarativeBase):
    pass


class Author(Base):
    __tablename__ = "author"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(String(200), unique=True)
    books: Mapped[list["Book"]] = relationship(back_populates="author", cascade="all, delete-orphan")


class Book(Base):
    __tablename__ = "book"
    id: Mapped[int] = mapped_column(primary_key=True)
    title: Mapped[str] = mapped_column(Text)
    author_id: Mapped[int | None] = mapped_column(ForeignKey("author.id", name="book_author", ondelete="CASCADE"))
    genre: Mapped[Genre] = mapped_column(Enum(Genre, name="genre"), server_default="novel")
    tags: Mapped[list[str] | None] = mapped_column(ARRAY(Text))
    details: Mapped[dict | None] = mapped_column(JSONB)
    price: Mapped[Decimal | None] = mapped_column(Numeric(8, 2))
    added: Mapped[dt.datetime | None] = mapped_column(DateTime(timezone=True), server_default=func.now())
    author: Mapped[Author | None] = relationship(back_populates="books")
    __table_args__ = (
        CheckConstraint("price > 0", name="price_positive"),
        Index("book_title", text("lower(title)")),
        Index("book_novels", "author_id", postgresql_where=text("genre = 'novel'")),
    )
