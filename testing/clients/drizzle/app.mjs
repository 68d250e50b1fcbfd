import assert from 'node:assert/strict'
import { desc, eq, sql } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { migrate } from 'drizzle-orm/node-postgres/migrator'
import pg from 'pg'
import * as schema from './schema.mjs'

const { authors, books } = schema
const pool = new pg.Pool()
const db = drizzle(pool, { schema })
await migrate(db, { migrationsFolder: 'drizzle' })

const addAnn = () => db.insert(authors).values({ name: 'Ann' }).onConflictDoUpdate({ target: authors.name, set: { name: 'Ann' } }).returning()
const [[ann], [again]] = await Promise.all([addAnn(), addAnn()])
assert.equal(ann.id, again.id)
await db.insert(books).values([{ author: ann.id, title: 'Ash', stock: 5 }, { author: ann.id, title: 'Birch', notes: { signed: true } }])

const sell = () => db.transaction(tx => tx.update(books).set({ stock: sql`${books.stock} - 1` }).where(eq(books.title, 'Ash')))
const sales = await Promise.allSettled(Array.from({ length: 8 }, sell))
assert.equal(sales.filter(sale => sale.status === 'fulfilled').length, 5)

const newest = { columns: { title: true, notes: true }, orderBy: desc(books.title), limit: 1, with: { writer: { columns: { name: true } } } }
const found = await db.query.authors.findFirst({ with: { books: newest } })
assert.deepEqual(found.books, [{ title: 'Birch', notes: { signed: true }, writer: { name: 'Ann' } }])
await db.delete(authors)
assert.equal(await db.$count(books), 0)
await pool.end()
