-- spec/support/zoneinfo.lua: the folder of this machine's time zones, with a final slash. A build without root may have unpacked them.
local folder = os.getenv 'TZDIR' or ''

return (folder ~= '' and folder or '/usr/share/zoneinfo') .. '/'
