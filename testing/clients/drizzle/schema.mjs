import { relations, sql } from 'drizzle-orm'
import { check, index, integer, jsonb, pgEnum, pgTable, serial, text, timestamp, uuid } from 'drizzle-orm/pg-core'

export const binding = pgEnum('binding', ['soft', 'hard'])
export const authors = pgTable('authors', {
  id: uuid().primaryKey().defaultRandom(),
  name: text().notNull().unique(),
})
export const books = pgTable('books', {
  id: serial().primaryKey(),
  author: uuid().notNull().references(() => authors.id, { onDelete: 'cascade' }),
  title: text().notNull(),
  binding: binding().default('soft'),
  stock: integer().notNull().default(0),
  notes: jsonb(),
  added: timestamp({ withTimezone: true }).defaultNow(),
}, table => [index('books_title').on(table.title), check('books_stock', sql`${table.stock} >= 0`)])
export const authorBooks = relations(authors, ({ many }) => ({ books: many(books) }))
export const bookAuthor = relations(books, ({ one }) => ({ writer: one(authors, { fields: [books.author], references: [authors.id] }) }))
