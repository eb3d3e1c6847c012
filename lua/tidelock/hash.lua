---@meta tidelock.hash
-- luacheck: ignore
-- tidelock/hash.lua: types of the library tidelock.hash, for editors. tidelock has its functions in C.
local hash = {}

--- Returns the SHA-256 of a text.
---@param text string
---@return string hex 64 digits
function hash.sha256(text) end

--- Returns the XXH3 of a text: quick, and no protection against texts that are made to collide.
---@param text string
---@return string hex 16 digits
function hash.xxh3(text) end

--- Returns the HMAC-SHA-256 of a text.
---@param key string
---@param text string
---@return string hex 64 digits
function hash.hmac_sha256(key, text) end

--- Compares two strings, such as signatures, in a time that depends only on their lengths.
---@param a string
---@param b string
---@return boolean
function hash.equal(a, b) end

return hash
