"""The mapper, the expression language and reflection over the migrated schema."""

import os
from decimal import Decimal

from sqlalchemy import MetaData, create_engine, func, inspect, select, update
from sqlalchemy.dialects.postgresql import insert
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import Session, selectinload

from models import Author, Book, Genre

engine = create_engine(os.environ["DATABASE_URL"])


def fill():
    with Session(engine) as session, session.begin():
        homer = session.scalars(select(Author).where(Author.name == "Homer")).one()
        homer.books = [
            Book(title=title, genre=Genre.epic, tags=["greek", title.lower()], details={"verses": verses}, price=price)
            for title, verses, price in [("Iliad", 15693, Decimal("9.50")), ("Odyssey", 12109, Decimal("8"))]
        ]
        session.add_all(Author(name=f"Author {n}", books=[Book(title=f"Novel {n}.{m}") for m in range(n % 3)]) for n in range(30))


def mapper():
    with Session(engine) as session:
        authors = session.scalars(select(Author).options(selectinload(Author.books)).order_by(Author.id)).all()
        assert sum(len(author.books) for author in authors) == 32
        odyssey = session.scalars(select(Book).where(Book.details["verses"].as_integer() < 13000)).one()
        assert odyssey.author.name == "Homer"
        odyssey.tags = [*odyssey.tags, "sea"]
        session.flush()
        try:
            with session.begin_nested():
                session.add(Author(name="Homer"))
                session.flush()
        except IntegrityError as error:
            assert error.orig.diag.constraint_name == "author_name"
        session.commit()
        assert session.scalar(select(func.count()).where(Book.tags.contains(["sea"]))) == 1
        session.delete(session.get(Author, authors[5].id))
        session.commit()


def core():
    with engine.begin() as connection:
        statement = insert(Author).values([{"name": "Homer"}, {"name": "Sappho"}])
        changed = statement.on_conflict_do_update(index_elements=["name"], set_={"name": statement.excluded.name + "!"}).returning(Author.name)
        assert connection.execute(changed).scalars().all() == ["Homer!", "Sappho"]
        ranked = select(Book.title, func.rank().over(partition_by=Book.genre, order_by=Book.price.desc()).label("place")).cte("ranked")
        best = select(ranked.c.title).where(ranked.c.place == 1, ranked.c.title.ilike("i%"))
        assert connection.scalar(best) == "Iliad"
        raised = update(Book).where(Book.author_id == Author.id, Author.name == "Homer!").values(price=Book.price * 2).returning(Book.price)
        assert sorted(connection.scalars(raised)) == [Decimal("16.00"), Decimal("19.00")]


def reflection():
    found = inspect(engine)
    assert {enum["name"]: enum["labels"] for enum in found.get_enums()} == {"genre": ["epic", "novel"]}
    assert found.get_check_constraints("book")[0]["sqltext"] == "price > 0::numeric"
    assert found.get_indexes("book")[1]["expressions"] == ["lower(title)"]
    metadata = MetaData()
    metadata.reflect(engine)
    assert [key.ondelete for key in metadata.tables["book"].foreign_keys] == ["CASCADE"]
    assert str(metadata.tables["book"].c.price.type) == "NUMERIC(8, 2)"


for step in fill, mapper, core, reflection:
    step()
