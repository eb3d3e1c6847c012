-- sim/planted_packing_bugs.lua: the planted bugs that show when segments of the log are packed, and what finds each. See sim/planted_bugs.lua.
local FILES, NODES = 'spec/fault/packing_spec.lua', 'spec/sim/replica_packing_spec.lua'

return {
  { 'packing_drops_cuts', 'a packed segment lacks the cuts of the padded one', FILES },
  { 'packing_copies_damaged_records', 'a segment is packed though a record in it is damaged', FILES },
  { 'packing_hides_a_short_file', 'a segment is packed though its file has lost its end', FILES },
  { 'packed_file_is_not_synced', 'a packed file replaces the segment before its bytes are durable', FILES },
  { 'packed_file_is_not_read_back', 'a packed file replaces the segment unread', FILES },
  { 'bad_copy_counts_as_damage_of_the_log', 'a node mends a sound log because a packed copy was not written well', FILES },
  { 'padded_file_is_freed_before_the_exchange_is_durable', 'a large file is freed while a crash can make it the segment again', FILES },
  { 'packing_goes_on_after_compaction', 'a segment is read on after the log has given it back', FILES },
  { 'packing_takes_the_room_of_a_snapshot', 'packing begins on a disk that has no room to spare', FILES },
  { 'packing_keeps_the_room_of_the_log', 'a write fails for want of the room that a half packed file takes', FILES },
  { 'start_leaves_a_half_packed_file', 'the file of a packing that a crash has ended stays', FILES },
  { 'packed_entries_count_with_their_padding', 'packed entries count towards the next snapshot as if they were not', FILES },
  { 'packed_segment_may_lack_frames', 'any higher write number may follow in a packed segment', FILES },
  { 'packed_segment_ends_the_log', 'a packed segment whose last frame is lost counts as the end of the log', FILES },
  { 'mended_log_ends_with_a_packed_segment', 'a node that mends believes that its log ended in a packed segment', FILES },
  { 'padded_file_brings_cut_entries_back', 'a shortened log ends with cut entries that a reused file still has', FILES },
  { 'reused_file_keeps_its_first_frame', 'the old frames of a file that packing has freed say where the log ended', FILES },
  { 'packed_configuration_lies_behind_other_entries', 'a damaged entry in a packed segment hides the members from its node', FILES },
  { 'only_the_first_flaw_of_a_frame_is_named', 'a node does not say where the second damaged entry of a frame is', FILES },
  { 'past_is_read_at_offsets_from_before_packing', 'a client gets an error, or cut entries, from a segment that was just packed', FILES },
  { 'packing_keeps_damage_to_itself', 'a node does nothing about damage that packing has found', NODES },
  { 'log_is_packed_beside_old_versions', 'a node packs its log while it may still go back to version 0.1.0', NODES },
  { 'identity_does_not_tell_of_packing', 'version 0.1.0 would call a packed log damaged', NODES },
}
