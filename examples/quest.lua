-- quest.lua: a game with classes and constants. Heroes fight monsters, and buy weapons with gold.
--
--   tidelock dev examples/quest.lua
--   tidelock call quest.join ann
--   tidelock call quest.hunt ann rat
--   tidelock call quest.attack ann
--   tidelock query quest.hero ann
local FULL_HEALTH = 20

-- A row stores only the name of a constant, such as WEAPONS.sword. If you change a number here and
-- deploy, it changes for every hero who already has that weapon.
local WEAPONS = {
  stick = { name = 'stick', damage = 2, price = 0 },
  sword = { name = 'sword', damage = 5, price = 10 },
}
local SPECIES = {
  rat = { name = 'rat', health = 4, damage = 1, gold = 5 },
  troll = { name = 'troll', health = 18, damage = 6, gold = 40 },
}

-- A monster is an object inside the row of the hero who fights it.
local Monster = {}
Monster.__index = Monster

function Monster.new(species)
  return setmetatable({ species = species, health = species.health }, Monster)
end

function Monster:is_dead()
  return self.health <= 0
end

-- A hero is a row of the map `heroes`.
local Hero = {}
Hero.__index = Hero

function Hero.new()
  return setmetatable({ health = FULL_HEALTH, gold = 0, weapon = WEAPONS.stick }, Hero)
end

function Hero:win()
  self.gold = self.gold + self.foe.species.gold
  self.health = FULL_HEALTH
  self.foe = nil
end

function Hero:lose()
  self.gold = 0
  self.health = FULL_HEALTH
  self.foe = nil
end

-- Plays one round. The hero strikes first, and `luck` adds to the damage.
---@param luck integer
---@return 'won'|'lost'|'fighting'
function Hero:attack(luck)
  local foe = self.foe
  foe.health = foe.health - self.weapon.damage - luck
  if foe:is_dead() then
    self:win()
    return 'won'
  end
  self.health = self.health - foe.species.damage
  if self.health <= 0 then
    self:lose()
    return 'lost'
  end
  return 'fighting'
end

local quest = { name = 'quest', version = 2, commands = {}, queries = {} }
quest.state = { heroes = 'map' }

-- Every row of `heroes` gets this class, even one that was imported as plain data.
quest.classes = { heroes = Hero }

-- The tables of this file that rows may refer to, as values or as metatables.
quest.constants = { Hero = Hero, Monster = Monster, WEAPONS = WEAPONS, SPECIES = SPECIES }

local function find_hero(ctx, name)
  return ctx.state.heroes[name] or ctx.fail('NOT_FOUND', 'there is no such hero; join first')
end

quest.commands.join = {
  args = 'name:chars(1..40)',
  help = 'create a hero',
  run = function(ctx, name)
    if ctx.state.heroes[name] then
      return ctx.fail('TAKEN', 'this name is taken; choose another')
    end
    local hero = Hero.new()
    ctx.state.heroes[name] = hero
    return hero
  end,
}

quest.commands.hunt = {
  args = 'name species:enum(rat|troll)',
  help = 'begin a fight',
  run = function(ctx, name, species)
    local hero = find_hero(ctx, name)
    if hero.foe then
      return ctx.fail('IN_FIGHT', 'finish your fight first')
    end
    hero.foe = Monster.new(SPECIES[species])
  end,
}

quest.commands.attack = {
  args = 'name',
  help = 'play one round; returns won, lost or fighting',
  run = function(ctx, name)
    local hero = find_hero(ctx, name)
    if not hero.foe then
      return ctx.fail('NO_FIGHT', 'there is nothing to attack; hunt first')
    end
    return hero:attack(ctx.random(0, 1)) -- every node draws the same number
  end,
}

quest.commands.buy = {
  args = 'name weapon:enum(stick|sword)',
  help = 'replace your weapon',
  run = function(ctx, name, weapon_name)
    local hero = find_hero(ctx, name)
    local weapon = WEAPONS[weapon_name]
    if hero.weapon == weapon then -- a stored constant is still the same table
      return ctx.fail('OWNED', 'you already have this weapon')
    end
    if hero.gold < weapon.price then
      return ctx.fail('NO_GOLD', ('this weapon costs %d gold'):format(weapon.price))
    end
    hero.gold = hero.gold - weapon.price
    hero.weapon = weapon
  end,
}

quest.queries.hero = {
  args = 'name',
  help = 'health, gold, weapon and foe',
  run = find_hero, -- in an answer, objects and constants appear as their fields
}

-- What clients do in `tidelock sim examples/quest.lua`.
function quest.workload(ctx)
  local name = 'hero ' .. ctx.random(2)
  local species = ctx.random(8) == 1 and 'troll' or 'rat' -- mostly rats, so that heroes earn a sword
  local calls = {
    { 'join', name },
    { 'hunt', name, species },
    { 'buy', name, 'sword' },
    { 'hero', name },
  }
  if ctx.random(2) == 1 then
    return { 'attack', name }
  end
  return calls[ctx.random(#calls)]
end

-- What must hold there after every entry.
function quest.invariant(ctx)
  for name, hero in pairs(ctx.state.heroes) do
    if hero.gold < 0 then
      return false, name .. ' is in debt'
    end
    if hero.foe and hero.foe:is_dead() then
      return false, name .. ' fights a dead monster'
    end
  end
  return true
end

return quest
