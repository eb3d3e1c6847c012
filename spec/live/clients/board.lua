-- The service of live_clients_spec.lua and of spec/bench/board.mjs.
local function open(run) return { allow = 'guests', run = run } end

return {
  name = 'board', version = 1, state = { cards = 'map', counts = 'map' },
  init = function(ctx)
    for id = 1, 500 do
      ctx.db.cards:put(id, { id = id, title = 'Überprüfung of the card № ' .. id, column = 'todo', votes = 0,
        notes = 'What the customer has asked for, and what remains to be done before the release.' })
    end
  end,
  commands = {
    vote = open(function(ctx, id) ctx.db.cards:add(id, 1, 'votes') end),
    rename = open(function(ctx, id, title)
      local card = ctx.db.cards:get(id)
      card.title = title
      ctx.db.cards:put(id, card)
    end),
    -- Raises the counts 1 to 12 together.
    raise = open(function(ctx) for key = 1, 12 do ctx.db.counts:add(key, 1) end end),
    add = open(function(ctx, key) return ctx.db.counts:add(key, 1) end),
  },
  queries = {
    cards = open(function(ctx)
      local cards = {}
      for id = 1, 500 do cards[id] = ctx.db.cards:get(id) end
      return cards
    end),
    ranked = function(ctx)
      local cards = {}
      for id = 1, 500 do cards[id] = ctx.db.cards:get(id) end
      table.sort(cards, function(a, b) return a.votes > b.votes or a.votes == b.votes and a.id < b.id end)
      if cards[1].title == 'fail' then ctx.fail('CONFLICT', 'the first card says so') end
      return cards
    end,
    count = open(function(ctx, key) return ctx.db.counts:get(key) or 0 end),
    -- Too long for the machine's thread, so that its results come late.
    slow = function(ctx, key)
      local sum = 0
      for i = 1, 500000 do sum = sum + i end
      return ctx.db.counts:get(key) or 0, sum
    end,
    -- Too large for a patch, and for the bytes that a client may leave unread.
    large = function(ctx, key)
      local count = ctx.db.counts:get(key) or 0
      return { count = count, filler = ('%06d'):format(count):rep(50000) }
    end,
  },
}
