-- sim/planted_recorder_bugs.lua: the planted bugs of the recorder of incidents, and what finds each. See sim/planted_bugs.lua.
return {
  { 'recorder_forgets_the_first_leader', 'a full ring of events drops who led at its beginning', 'spec/cli/incident_spec.lua' },
  { 'recorder_misses_silences', 'a long time without a message leaves no record', 'spec/cli/incident_spec.lua' },
  { 'recorder_misses_pauses', 'a time in which the process stood still leaves no record', 'spec/cli/incident_spec.lua' },
  { 'recorder_repeats_a_pause', 'each message that waited for a leader counts as another pause', 'spec/cli/incident_spec.lua' },
  { 'recorder_misses_lost_links', 'a link that fails leaves no record', 'spec/cli/incident_spec.lua' },
  { 'recorder_misses_time_outs', 'an election time-out leaves no record', 'spec/cli/incident_spec.lua' },
  { 'recorder_misses_slow_writes', 'a write that hangs counts like any other', 'spec/cli/incident_spec.lua' },
  { 'recorder_drops_requests_silently', 'a full ring of requests does not say that it has dropped some', 'spec/cli/incident_spec.lua' },
  { 'recorder_lacks_the_code_of_a_deploy', 'a deploy whose entry is lost is recorded without its code', 'spec/cli/incident_spec.lua' },
  { 'recorder_keeps_tokens', 'a failed request about tokens is recorded with its arguments', 'spec/live/incident_spec.lua' },
}
