// PostGraphile: an API from introspection, with a policy, a computed column and mutations. In watch mode it follows DDL by event
// triggers.
import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { GraphQLSchema, graphql } from 'graphql'
import pg from 'pg'
import postgraphile from 'postgraphile'

const pgPool = new pg.Pool()
await pgPool.query(`
  drop role if exists client_reader; create role client_reader;
  create schema blog;
  create type blog.mood as enum ('calm', 'cross');
  create table blog.author (id serial primary key, name text not null unique);
  create table blog.post (id serial primary key, author_id int not null references blog.author, title text, mood blog.mood,
                          tags text[], is_draft bool not null default false);
  create function blog.post_shout(post blog.post) returns text language sql stable as 'select upper(post.title)';
  create function blog.search(word text) returns setof blog.post language sql stable as 'select * from blog.post where title ~ word';
  alter table blog.post enable row level security;
  create policy published on blog.post using (not is_draft);
  grant usage on schema blog to client_reader; grant select on all tables in schema blog to client_reader`)

let schema = new GraphQLSchema({})
const stopWatching = await postgraphile.watchPostGraphileSchema(pgPool, 'blog', {}, newest => { schema = newest })
async function ask(source, pgDefaultRole) {
  const answer = await postgraphile.withPostGraphileContext({ pgPool, pgDefaultRole }, context => graphql(schema, source, null, context))
  assert.equal(answer.errors, undefined)
  return JSON.parse(JSON.stringify(answer.data))
}

await ask(`mutation {
  createAuthor(input: {author: {name: "Ann"}}) { author { id } }
  one: createPost(input: {post: {authorId: 1, title: "tea", mood: CALM, tags: ["a", "b"]}}) { post { id } }
  two: createPost(input: {post: {authorId: 1, title: "toast"}}) { post { id } }
  updatePostById(input: {id: 2, postPatch: {isDraft: true}}) { post { authorByAuthorId { name } } }
}`)
const posts = `{ authorByName(name: "Ann") { postsByAuthorId(first: 1, orderBy: TITLE_ASC) {
  totalCount pageInfo { hasNextPage } nodes { shout mood tags } } } }`
const nodes = [{ shout: 'TEA', mood: 'CALM', tags: ['a', 'b'] }]
assert.deepEqual((await ask(posts)).authorByName.postsByAuthorId, { totalCount: 2, pageInfo: { hasNextPage: true }, nodes })
assert.equal((await ask(posts, 'client_reader')).authorByName.postsByAuthorId.totalCount, 1)
assert.deepEqual(await ask('{ search(word: "oa") { nodes { id } } }'), { search: { nodes: [{ id: 2 }] } })

assert.equal((await pgPool.query('select from pg_event_trigger')).rowCount, 2)
await pgPool.query('alter table blog.author add column born date')
while (!schema.getType('Author').getFields().born) await setTimeout(100)
await stopWatching()
await pgPool.query('drop owned by client_reader; drop role client_reader')
await pgPool.end()
