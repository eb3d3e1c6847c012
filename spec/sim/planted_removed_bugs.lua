-- sim/planted_removed_bugs.lua: the planted bugs that show when somebody removes or replaces files of a running node, and what finds each. See
-- sim/planted_bugs.lua.
local FILES, NODES, LIVE = 'spec/fault/removed_files_spec.lua', 'spec/sim/replica_lost_files_spec.lua', 'spec/live/disks_spec.lua'

return {
  { 'any_file_under_the_name_will_do', 'a node goes on writing to a file whose name another file has taken', FILES },
  { 'copy_of_a_removed_file_is_not_durable', 'the copy of a removed file gets the name before its bytes are durable', FILES },
  { 'name_of_a_copy_is_not_synced', 'a file that was put back takes entries before its name is durable', FILES },
  { 'older_copy_keeps_the_name', 'a start trusts an older copy of a file that could not be put back', FILES },
  { 'emptied_directory_gets_a_log_file', 'a node puts a file of its log back into a directory that was emptied', FILES },
  { 'file_without_a_name_takes_entries', 'a node acknowledges entries in a file that it could not put back', NODES },
  { 'failed_log_gives_its_removed_file_up', 'a log that has found damage closes a removed file without a copy', FILES },
  { 'removed_segment_is_sealed', 'the log goes on in its next file, and closes a removed one without a copy', FILES },
  { 'replaced_segment_goes_unnoticed', 'a node does not notice that another file has the name of a sealed segment', NODES },
  { 'packed_segment_counts_as_replaced', 'a node checks a segment that it has packed, as if somebody had replaced it', FILES },
  { 'id_of_a_name_is_trusted', 'where stat and fstat differ, a node copies its files at every look, or sets them aside', FILES },
  { 'segment_with_a_new_id_counts_as_replaced', 'where inode numbers change, a node gives up whole files of its log', FILES },
  { 'look_overlooks_the_vote', 'a node does not notice that the file vote was removed', FILES },
  { 'vote_goes_into_a_replaced_file', 'a node writes its vote to a file that no start finds', FILES },
  { 'unsynced_vote_counts_as_lost', 'a node is to be replaced, though its vote is back, and only the sync of the name has failed', FILES },
  { 'failed_copy_is_called_a_full_disk', 'a node with room calls its disk full, because it cannot put a file back', NODES },
  { 'node_with_its_file_back_looks_full', 'a follower calls its disk full for a while after it has put a file back', NODES },
  { 'returned_file_counts_as_removed', 'status --wait waits for a snapshot that nobody takes, though the removed file is back', NODES },
  { 'stop_overlooks_removed_files', 'a node that is stopped ends without a snapshot of files that were just removed', NODES },
  { 'last_snapshot_waits_for_nodes_that_ended', 'a node that ends waits for the digests of nodes that have ended, and loses its state', NODES },
  { 'last_snapshot_takes_for_ever', 'a node that is stopped waits without a limit for a snapshot of removed files', NODES },
  { 'look_overlooks_the_identity', 'a running node does not notice that the file identity was removed', NODES },
  { 'stop_overlooks_the_identity', 'a node exits with 0 and leaves its directory without the file identity', LIVE },
  { 'emptied_directory_gets_an_identity', 'a node puts its identity back into a directory that was emptied', LIVE },
  { 'status_hides_a_removed_file', 'status does not say that a node holds a removed file, and must not be stopped', LIVE },
  { 'status_hides_removed_earlier_files', 'status --wait ends while no snapshot has the entries of a removed file', LIVE },
  { 'node_ends_well_without_its_last_file', 'a node exits with 0 though it could not put a removed file back', LIVE },
  { 'node_ends_well_without_earlier_files', 'a node exits with 0 though no snapshot has the entries of a removed file', LIVE },
}
