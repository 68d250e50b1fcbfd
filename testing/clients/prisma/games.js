// Players and their games through Prisma's client.
const assert = require('node:assert/strict')
const { PrismaPg } = require('@prisma/adapter-pg')
const { Prisma, PrismaClient } = require('@prisma/client')

const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: process.env.DATABASE_URL }) })

async function main() {
  const [ada, bob] = await Promise.all(['ada', 'bob'].map(name =>
    prisma.player.create({ data: { email: `${name}@example.org`, badges: [name], profile: { age: name.length * 10 } } })))
  await prisma.game.create({ data: { white: { connect: { id: ada.id } }, black: { create: { email: 'new@example.org', level: 'expert' } }, moves: 2n ** 40n } })
  await prisma.game.createMany({ data: Array.from({ length: 9 }, () => ({ whiteId: ada.id, blackId: bob.id })) })

  const busy = await prisma.player.findMany({
    where: { white: { some: { moves: { gte: 0 } } }, profile: { path: ['age'], equals: 30 }, badges: { has: 'ada' } },
    include: { white: { orderBy: { moves: 'desc' }, take: 2 }, _count: { select: { white: true, black: true } } },
  })
  assert.deepEqual([busy.length, busy[0].white[0].moves, busy[0]._count], [1, 2n ** 40n, { white: 10, black: 0 }])
  const levels = await prisma.player.groupBy({ by: ['level'], _count: true, _avg: { rating: true }, orderBy: { level: 'asc' } })
  assert.deepEqual(levels.map(row => [row.level, row._count, Number(row._avg.rating)]), [['beginner', 3, 1000], ['expert', 1, 1000]])

  const refused = prisma.$transaction(async tx => {
    await tx.player.update({ where: { id: ada.id }, data: { rating: { increment: 12.5 } } })
    await tx.player.create({ data: { email: 'bob@example.org' } })
  }, { isolationLevel: Prisma.TransactionIsolationLevel.Serializable })
  await assert.rejects(refused, { code: 'P2002' })
  const [{ sum }] = await prisma.$queryRaw`select sum(rating) from players where id = any(${[ada.id, bob.id]})`
  assert.equal(Number(sum), 2000)
  await prisma.player.upsert({ where: { email: 'bob@example.org' }, create: { email: '' }, update: { level: 'expert' } })
  await prisma.player.delete({ where: { id: ada.id } })
  assert.equal(await prisma.game.count(), 0)
}

main().then(() => prisma.$disconnect(), error => {
  console.error(error)
  process.exit(1)
})
