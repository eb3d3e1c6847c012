-- deploys/lossy.lua: a snapshot format that forgets a row: snapshots have the default format while it is deployed.
local json = require 'tidelock.json'
return { name = 'lossy', version = 1,
  write = function(out, view)
    local first = true
    for mount, name, map in view:maps() do
      for key, value, expires in map:pairs() do
        if not first then out:write(json.encode { mount, name, key, value, expires }, '\n') end
        first = false
      end
    end
  end,
  read = require 'format'.read }
