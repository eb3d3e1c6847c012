-- sim/planted_mend_bugs.lua: the planted bugs that show when a log is damaged and mended, and what finds each. See sim/planted_bugs.lua.
local FILES, NODES = 'spec/fault/mend_spec.lua', 'spec/sim/replica_mend_spec.lua'

return {
  { 'rot_in_padding_is_damage', 'a frame whose padding has rotted counts as damaged, or as torn', FILES },
  { 'emptied_segment_was_never_begun', 'a last segment that has lost all its bytes is taken for one that was just being made', FILES },
  { 'missing_last_segment_ends_the_log', 'a node believes that it knows the end of a log whose last file is gone', FILES },
  { 'short_segment_ends_the_log', 'a node believes that it knows the end of a log whose last file is cut', FILES },
  { 'damage_at_the_end_stays_unmarked', 'damage that a read has found at the end of the log is cut as torn at the next start', FILES },
  { 'mend_by_index_alone', 'a hole is filled with an entry that the next one does not follow', FILES },
  { 'mend_any_last_entry', 'a damaged last entry is replaced by any of its index', FILES },
  { 'rewritten_log_is_not_synced', 'a mended log counts before its bytes are durable', FILES },
  { 'rewrite_counts_before_its_files_exist', 'a mended log counts before the names of its files are durable', FILES },
  { 'rewrite_ends_before_names_are_durable', 'the note of a rewrite goes before the old log is durably gone', FILES },
  { 'snapshot_stands_for_a_missing_log', 'a node whose log is gone goes on with its snapshot, as if that was all it had', NODES },
  { 'log_may_end_before_its_commit_note', 'a log whose last frames are zeros counts as whole, though the node has noted later commits', NODES },
  { 'entries_go_before_the_note_of_them', 'a log is shortened before the identity says what is owed', NODES },
  { 'lost_end_owes_what_is_left', 'a node that has lost the end of its log answers only for the entries that are left', NODES },
  { 'any_peer_is_a_witness', 'a node drops intact entries though its peer is behind them', NODES },
  { 'witness_does_not_read_its_log', "a node drops intact entries though its witness's copies have rotted", NODES },
  { 'second_damage_forgets_what_is_owed', 'a node that mends its log again forgets the entries that it lost before', NODES },
  { 'campaign_with_a_shortened_log', 'a node campaigns before it has got back what it lost', NODES },
  { 'vote_by_a_shortened_log', 'a node votes for a log behind the one that it has lost', NODES },
  { 'owed_term_alone_is_enough', 'a node owes nothing once its log ends in the term of the lost one', NODES },
  { 'shortened_log_counts_as_older_copy', 'the leader ends a node that has mended its log, as an older copy', NODES },
  { 'damaged_node_hides_its_term', 'a node waits for a witness for ever, because the leader is of an earlier term', NODES },
  { 'scrub_reads_the_end_alone', 'the scrub never comes to the older entries of the log', NODES },
}
