-- What was there before the schema grew.
CREATE TABLE "players" (
    "id" SERIAL NOT NULL,
    "email" TEXT NOT NULL,
    CONSTRAINT "players_pkey" PRIMARY KEY ("id")
);
INSERT INTO "players" ("email") VALUES ('first@example.org');
