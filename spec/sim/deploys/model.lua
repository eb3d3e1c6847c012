-- deploys/model.lua: what must come out of every deploy, abort and undeploy of the service `tenant`, by the order of the log.
--
-- Every client notes its answers, with the index of the entry or state that gave them. In the end all of it is held against one copy
-- of the service that does one thing after the other: rows are there from their put on and until an undeploy, whatever versions came
-- between; what was to happen once has happened once; ids only grow; and who deployed was told the truth.
local model = { puts = {}, maybe = 0, counts = {}, has = {}, waits = {}, deploys = {}, resets = {}, began = {}, told = {}, ids = {}, pays = {},
  blind = false, ways = {}, events = {}, undone = {}, tolls = {}, dark = 0, aborts = {}, restores = {} }

local function fail(text, ...) error('the model: ' .. text:format(...), 0) end

-- Nothing happened, for certain.
local function is_nothing(err) return err.definite == true end

function model.put(_, err, index)
  if not err then model.puts[#model.puts + 1] = index elseif not is_nothing(err) then model.maybe = model.maybe + 1 end
end

-- The answer of a count: { rows, label }
function model.counted(value, err, index, by)
  if not err then model.counts[#model.counts + 1] = { rows = value[1], label = value[2], index = index, by = by } end
end

-- Something that happens once, later: a row that runs out, a timer.
function model.wait(topic, key, value, err, index)
  model.waits[#model.waits + 1] = { topic = topic, key = key, at = value, index = index, unsure = err and not is_nothing(err),
    never = err and is_nothing(err) }
end

-- Whether the row of a wait is there: { there, now }
function model.looked(wait, value, err, index)
  if not err then model.has[#model.has + 1] = { wait = wait, there = value[1], now = value[2], index = index } end
end

function model.paid(who, value, err, index)
  model.pays[who] = model.pays[who] or {}
  table.insert(model.pays[who], { value = value, index = index, unsure = err and not is_nothing(err), never = err and is_nothing(err) })
end

-- How a deploy ended: as it was told.
function model.deployed(label, answer, err)
  local one = model.deploys[label] or { done = 0, unsure = 0, ended = 0, said = {} }
  model.deploys[label] = one
  if answer and not answer.unchanged then one.done = one.done + 1
  elseif answer and answer.resent or not answer and not is_nothing(err) then one.unsure = one.unsure + 1
  elseif not answer and err.message:find('--abort', 1, true) then one.ended = one.ended + 1 end
  one.said[#one.said + 1] = answer and (answer.unchanged and 'unchanged' or 'done') or ('%s %s'):format(err.code, err.message)
end

-- A migration was ended at this index.
function model.aborted(index) model.aborts[#model.aborts + 1] = index end

-- An undeploy took effect after one index, and not after another.
function model.reset(from, to) model.resets[#model.resets + 1] = { from = from, to = to } end

function model.event(event)
  model.events[#model.events + 1] = { index = tonumber(event.id:match('^%d+')), topic = event.topic:match('[^.]+$'), key = event.key,
    data = event.data }
end

-- Whether it was told that ctx.id gave this.
function model.has_id(id)
  for i = #model.events, 1, -1 do
    if model.events[i].topic == 'id' and model.events[i].data == id then return true end
  end
  return model.blind
end

local function count_began()
  local began = {}
  for _, event in ipairs(model.events) do
    if event.topic == 'began' then began[event.key] = (began[event.key] or 0) + 1 end
  end
  return began
end

-- Call it when all events so far were heard: each deploy that was called done took its place, unless a restore took it back. final: no deploy
-- goes on
function model.check_deploys(final)
  local began = count_began()
  for label, one in pairs(model.deploys) do
    local times = began[label] or 0
    local most = final and one.done + one.unsure + one.ended or math.huge
    if not model.blind and (times < one.done - (model.undone[label] or 0) or times > most) then
      fail('%s took its place %d times, and who deployed it heard: %s', label, times, table.concat(one.said, '; '))
    end
  end
end

-- A new cluster began with a snapshot at this entry: what was told of later ones has not happened. That a deploy is done may have been heard
-- before its event.
function model.restored(index)
  local kept = {}
  for _, event in ipairs(model.events) do -- an id stays issued, so the new cluster must not repeat it
    if event.index <= index or event.topic == 'id' then kept[#kept + 1] = event end
  end
  model.events = kept
  local began = count_began()
  for label, one in pairs(model.deploys) do model.undone[label] = math.max(0, one.done - (began[label] or 0)) end
  local counts = {}
  for _, count in ipairs(model.counts) do if count.index <= index then counts[#counts + 1] = count end end
  model.counts = counts
  local aborts = {}
  for _, at in ipairs(model.aborts) do if at <= index then aborts[#aborts + 1] = at end end
  model.aborts = aborts
  model.restores[#model.restores + 1] = index
end

-- All that was told, by what it is.
local function sort_events()
  for _, event in ipairs(model.events) do
    if event.topic == 'began' then model.began[#model.began + 1] = { label = event.key, index = event.index }
    elseif event.topic == 'id' then model.ids[#model.ids + 1] = event.data
    elseif event.topic == 'toll' then model.tolls[#model.tolls + 1] = event
    elseif event.topic ~= 'beat' then
      local name = event.topic .. ' ' .. event.key
      model.told[name] = (model.told[name] or 0) + 1
    end
  end
end

-- Whether an undeploy lies between two indexes: true, false, or 'perhaps'.
local function was_reset(after, upto)
  local answer = false
  for _, reset in ipairs(model.resets) do
    if reset.from >= after and reset.to <= upto then return true end
    if reset.to > after and reset.from < upto then answer = 'perhaps' end
  end
  return answer
end

-- The service has a beat each 500 ms, whatever became of it: so also in the last four seconds, which were quiet.
local function check_beats()
  local last, count = 0, 0
  for _, event in ipairs(model.events) do if event.topic == 'beat' then last = math.max(last, event.data) end end
  for _, event in ipairs(model.events) do if event.topic == 'beat' and event.data > last - 4000 then count = count + 1 end end
  if (count < 7 or count > 9) and not model.blind then fail('%d beats in four seconds', count) end
end

-- Each minute tolls once, in order, also the `dark` ones in which no node ran. After an undeploy it begins anew.
local function check_tolls()
  for i = 2, #model.tolls do
    local before, toll = model.tolls[i - 1], model.tolls[i]
    local minutes = (toll.data - before.data) / 60000
    if minutes ~= 1 and not model.blind and (minutes < 1 or not was_reset(before.index, toll.index)) then
      fail('it tolled for %d at entry %d, and for %d at entry %d', before.data, before.index, toll.data, toll.index)
    end
  end
  if #model.tolls < model.dark and not model.blind then fail('it tolled %d times in %d minutes', #model.tolls, model.dark) end
  model.saw('tolled', #model.tolls)
end

-- A snapshot may hold a migration, with which the new cluster goes on. If that is ended there, whoever deployed has heard in the old cluster
-- that it was done. at: of model.began
local function was_ended_after_a_restore(at, index)
  local from, to = model.began[at].index, model.began[at + 1] and model.began[at + 1].index or math.huge
  for _, restored in ipairs(model.restores) do
    for _, abort in ipairs(model.aborts) do
      if from <= restored and restored < to and restored < abort and abort <= math.min(index, to) then return true end
    end
  end
  return false
end

-- The version that was in force at an entry. A migrate that has told its end may yet be undone, while its indexes are built: so a version whose
-- deploy was ended is passed, if another one answered.
local function in_force_at(index, answered)
  for i = #model.began, 1, -1 do
    local label = model.began[i].label
    local one = model.deploys[label]
    if model.began[i].index <= index and (label == answered or one.ended + one.unsure == 0 and not was_ended_after_a_restore(i, index)) then
      return label
    end
  end
  return 'first'
end

local function check_counts()
  for _, count in ipairs(model.counts) do
    local least, most = 0, model.maybe
    for _, index in ipairs(model.puts) do
      local gone = was_reset(index, count.index)
      if index <= count.index and gone ~= true then
        most = most + 1
        if gone == false then least = least + 1 end
      end
    end
    if count.rows < least or count.rows > most then
      fail('%s counted %d rows at entry %d, and there were %d to %d', count.by, count.rows, count.index, least, most)
    end
    local label = in_force_at(count.index, count.label)
    if label ~= count.label and not model.blind then
      fail('%s was answered by version %s at entry %d, and %s was in force', count.by, count.label, count.index, label)
    end
  end
end

local function check_waits(last)
  for _, look in ipairs(model.has) do
    local wait = look.wait
    local known = not wait.unsure and look.index >= wait.index and not was_reset(wait.index, look.index)
    if known and look.there ~= (look.now < wait.at) then
      fail('row %s, to be there until %d, %s at %d (entry %d)', wait.key, wait.at, look.there and 'was there' or 'was gone', look.now,
        look.index)
    end
  end
  for _, wait in ipairs(model.waits) do
    local times = model.told[wait.topic .. ' ' .. wait.key] or 0
    local least = (wait.unsure or wait.never or model.blind or was_reset(wait.index, last)) and 0 or 1
    if times < least or times > (wait.never and 0 or 1) then fail('%s %s was told %d times', wait.topic, wait.key, times) end
  end
end

local function check_pays()
  for who, list in pairs(model.pays) do
    local value, unsure, index = 0, 0, 0
    for _, pay in ipairs(list) do
      if pay.unsure then unsure = unsure + 1
      elseif not pay.never then
        -- It may have run before an undeploy, and have been told its first answer behind it.
        local anew = was_reset(index, pay.index) and pay.value <= 1 + unsure
        local good = anew or pay.value > value and pay.value <= value + 1 + unsure
        if not good then fail('%s has paid %d times by entry %d, after %d by %d', who, pay.value, pay.index, value, index) end
        value, unsure, index = pay.value, 0, pay.index
      end
    end
  end
end

-- Something came about: for `said`.
function model.saw(what, times) model.ways[what] = (model.ways[what] or 0) + (times or 1) end

-- Returns what came about, and how often: it shows that a seed tries something.
function model.said()
  for _, one in pairs(model.deploys) do
    model.saw('done', one.done)
    model.saw('unknown', one.unsure)
    model.saw('refused', #one.said - one.done - one.unsure)
  end
  for name, times in pairs(model.told) do model.saw(name:match('^%a+'), times) end
  for _, pays in pairs(model.pays) do model.saw('paid', #pays) end
  model.saw('undeployed', #model.resets)
  if model.blind then model.saw 'blind' end
  model.saw('counted', #model.counts)
  local words = {}
  for what, times in pairs(model.ways) do words[#words + 1] = ('%s %d'):format(what, times) end
  return table.concat(words, ', ')
end

-- All is at rest, at entry `last`.
function model.check(last)
  local highest = 0
  sort_events()
  for _, id in ipairs(model.ids) do
    if id <= highest then fail('ctx.id gave %d after %d', id, highest) end
    highest = id
  end
  check_beats()
  check_tolls()
  model.check_deploys(true)
  check_counts()
  check_waits(last)
  check_pays()
end

return model
