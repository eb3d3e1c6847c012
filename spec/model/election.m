-- A model of tidelock's election, in which disks lose entries that they have synced. src/raft/README.md explains the rule.
-- The language is Murphi: the checker, rumur, fires the rules at the end of this file in every possible order. Comments name
-- the functions of src/raft/ that a part stands for. search.lua sets the constants, and runs the checker.
--
-- The model has:
--   * any number of restarts, and LOSSES losses of a log's end, with and without evidence;
--   * vote requests that are lost, ignored, or delayed until a later term;
--   * refusals that leave before their term is durable;
--   * acknowledgements that the leader counts late;
--   * one change of voters, through a joint configuration.
--
-- It claims that an acknowledged write is never lost (check_promises):
--   * if no disk has lost anything;
--   * while a running voter has it;
--   * while any voter has it, if every loss left evidence.
-- The constants EXCUSE_* name the exceptions.
--
-- It has no clock. A node that is down, cut off or hung takes no step, and a candidate can stop waiting for it at any moment.
-- A voter counts as running if it has handled the candidate's request by then, and its answer, if it gave one, has arrived.
--
-- It leaves out what only prevents steps: pre-vote, leases, priorities, the waits for starting voters and for rivals, and the
-- conditions under which a repair may truncate. Instead, any voter can campaign, refuse or lose entries at any moment.
--
-- It also leaves out, and so says nothing about:
--   * progress, snapshots, reads, aborted changes of voters, and versions that lack the rule;
--   * two candidates in one term: each term has one, and a vote for a rival appears as a refusal;
--   * entries that are not durable yet, and a disk that loses its term or vote;
--   * whatever follows the first lost write;
--   * runs that exceed the constants below, or that delay two requests until a later term.

const
  NODES: 3;
  OLD_VOTERS: NODES; -- so many nodes vote before the change, counted from the first
  NEW_VOTERS: NODES; -- so many vote after it, counted from the last; if both are NODES, there is no change
  TERMS: 2;          -- the highest term
  ENTRIES: 1;        -- the longest log. Before it, every node has entry 0, which is committed in term 1
  LOSSES: 1;         -- how often a disk loses the end of its log

  -- Three safeguards in a voter's answers, and one in the network. Without any one, a search must find a lost write.
  OLD_REQUEST_PROVES_NOTHING: true;
  UNSTORED_TERM_PROVES_NOTHING: true;
  IGNORED_REQUEST_IS_ANSWERED: true;
  NO_MESSAGE_OUTLIVES_ITS_RECEIVER: true;

  -- The limits of the promises in lua/help/repair.md. Without any one of them, a search must find a lost write too.
  EXCUSE_SILENT_VOTERS: true;    -- the voters that have the write are down, cut off or hung
  EXCUSE_UNKNOWN_VOTERS: true;   -- they are not voters in the winner's log
  EXCUSE_INHERITED_WRITES: true; -- a later leader committed the write, and they have no entry of that leader

type
  node_id: scalarset(NODES);
  term_number: 0..TERMS;                      -- 0: none
  later_term: 2..TERMS;
  index: 0..ENTRIES;
  position: 1..ENTRIES;
  log_tip: 0..(TERMS + 1) * (ENTRIES + 1);    -- a term and an index in one number; higher is more up to date; 0: none
  group: array [node_id] of boolean;

  entry_kind: enum { command, joint_configuration, new_configuration };
  entry: record
    term: term_number;                        -- 0: no entry
    kind: entry_kind;
  end;

  -- What a candidate has from a voter. To the candidate, `ignored` looks like `silent`.
  answer: enum { silent, ignored, not_covered, covered_lost, covered_unconfirmed, covered_confirmed };

  -- How the winner of an election has treated a node.
  treatment: enum { considered, counted_as_down, not_asked };

var
  nodes: array [node_id] of record
    is_old_voter: boolean;
    is_new_voter: boolean;

    -- On disk.
    stored_term: term_number;
    log: array [position] of entry;
    lost_tip: log_tip;                        -- how far the log may have reached before an evident loss

    -- In memory.
    term: term_number;
    role: enum { follower, candidate, leader };
    is_confirmed: boolean;
    led_term_before: boolean;                 -- of a candidate
    votes: group;                             -- of a candidate
    answers: array [node_id] of answer;       -- of a candidate
    matched: array [node_id] of index;        -- of a leader
    commit: index;                            -- of a leader
  end;

  newest_term: term_number;
  delayed: record                             -- a vote request in the network
    sender: node_id;
    term: term_number;                        -- 0: there is none
    tip: log_tip;
  end;

  -- The history, which no node can see.
  acknowledged: array [position] of entry;
  acknowledged_in: array [position] of term_number;
  elections: array [later_term] of record
    is_won: boolean;
    log: array [position] of entry;           -- of the winner
    treated: array [node_id] of treatment;
  end;
  losses_so_far: 0..LOSSES;
  every_loss_left_evidence: boolean;

-- Logs ------------------------------------------------------------------------------------------------------------------------

function last_index(n: node_id): index;
begin
  for p: position do
    if nodes[n].log[p].term = 0 then
      return p - 1;
    end;
  end;
  return ENTRIES;
end;

function term_at(n: node_id; i: index): term_number;
begin
  return i = 0 ? 1 : nodes[n].log[i].term;
end;

function tip_of(n: node_id): log_tip;
begin
  return term_at(n, last_index(n)) * (ENTRIES + 1) + last_index(n);
end;

function has_kind(n: node_id; kind: entry_kind): boolean;
begin
  return exists p: position do nodes[n].log[p].kind = kind end;
end;

procedure append(n: node_id; kind: entry_kind);
var p: position;
begin
  p := last_index(n) + 1;
  nodes[n].log[p].term := nodes[n].term;
  nodes[n].log[p].kind := kind;
end;

procedure truncate(n: node_id; kept: index);
begin
  for p: position do
    if p > kept then
      clear nodes[n].log[p];
    end;
  end;
end;

-- Voters: each node goes by the last configuration in its own log (membership.c) ----------------------------------------------

function needs_old_voters(n: node_id): boolean;
begin
  return !has_kind(n, new_configuration);
end;

function needs_new_voters(n: node_id): boolean;
begin
  return has_kind(n, joint_configuration);
end;

function knows_voter(n: node_id; voter: node_id): boolean;
begin
  return (needs_old_voters(n) & nodes[voter].is_old_voter) | (needs_new_voters(n) & nodes[voter].is_new_voter);
end;

-- membership_agreed
function is_majority(n: node_id; members: group): boolean;
var old_count, new_count: 0..NODES;
begin
  old_count := 0;
  new_count := 0;
  for member: node_id do
    if members[member] & nodes[member].is_old_voter then
      old_count := old_count + 1;
    end;
    if members[member] & nodes[member].is_new_voter then
      new_count := new_count + 1;
    end;
  end;
  return (needs_old_voters(n) -> old_count > OLD_VOTERS / 2) & (needs_new_voters(n) -> new_count > NEW_VOTERS / 2);
end;

-- The rule (ballot.c) ---------------------------------------------------------------------------------------------------------

-- ballot_cover
function judge(voter: node_id; candidate_tip: log_tip): answer;
begin
  if candidate_tip < tip_of(voter) then
    return not_covered;
  elsif candidate_tip < nodes[voter].lost_tip then
    return covered_lost;
  elsif nodes[voter].is_confirmed then
    return covered_confirmed;
  else
    return covered_unconfirmed;
  end;
end;

function is_silence(given: answer): boolean;
begin
  return given = silent | given = ignored;
end;

-- Case 1: covers_majority
function covers_confirmed_majority(n: node_id): boolean;
var confirmed: group;
begin
  for voter: node_id do
    confirmed[voter] := nodes[n].answers[voter] = covered_confirmed;
  end;
  return is_majority(n, confirmed);
end;

-- Case 2: covers_all
function covers_all(n: node_id): boolean;
begin
  for voter: node_id do
    if knows_voter(n, voter) & (is_silence(nodes[n].answers[voter]) | nodes[n].answers[voter] = not_covered) then
      return false;
    end;
  end;
  return nodes[n].lost_tip = 0 | exists other: node_id do other != n & !is_silence(nodes[n].answers[other]) end;
end;

-- Case 3: covers_majority and covers_all_that_run
function covers_all_that_run(n: node_id): boolean;
var not_lost: group;
begin
  for voter: node_id do
    if nodes[n].answers[voter] = not_covered then
      return false;
    end;
    not_lost[voter] := nodes[n].answers[voter] = covered_confirmed | nodes[n].answers[voter] = covered_unconfirmed;
  end;
  return is_majority(n, not_lost);
end;

function needs_no_wait(n: node_id): boolean;
begin
  return covers_confirmed_majority(n) | covers_all(n) | nodes[n].led_term_before;
end;

-- ballot_is_won
function has_won(n: node_id): boolean;
begin
  return is_majority(n, nodes[n].votes) & (needs_no_wait(n) | covers_all_that_run(n));
end;

-- The promises (lua/help/repair.md) -------------------------------------------------------------------------------------------

-- A write is lost once the leader of a later term lacks it.
function is_lost(p: position; t: later_term): boolean;
begin
  return acknowledged[p].term != 0 & acknowledged_in[p] < t & elections[t].is_won & elections[t].log[p].term != acknowledged[p].term;
end;

-- Who votes, as far as clients have been told.
function is_voter(n: node_id): boolean;
begin
  if exists p: position do acknowledged[p].kind = new_configuration end then
    return nodes[n].is_new_voter;
  elsif exists p: position do acknowledged[p].kind = joint_configuration end then
    return nodes[n].is_old_voter | nodes[n].is_new_voter;
  else
    return nodes[n].is_old_voter;
  end;
end;

-- `holder` is a voter that has write `p`, which the winner of term `t` lacks. That is allowed only within the stated limits.
procedure check_limits(holder: node_id; p: position; t: later_term);
begin
  if elections[t].treated[holder] = not_asked then
    assert EXCUSE_UNKNOWN_VOTERS "a write is lost although a voter has it that the winner does not know";
  elsif term_at(holder, last_index(holder)) < acknowledged_in[p] then
    assert EXCUSE_INHERITED_WRITES "a write is lost although a voter has it, without the later entry that committed it";
  elsif elections[t].treated[holder] = counted_as_down then
    assert !every_loss_left_evidence "a write is lost although a voter has it, and every loss left evidence";
    assert EXCUSE_SILENT_VOTERS "a write is lost although a silent voter has it";
  else
    error "a write is lost although a running voter has it";
  end;
end;

-- An election can lose a write, and so can a commit by a leader that has not yet heard of its successor.
procedure check_promises();
begin
  for t: later_term do
    for p: position do
      if is_lost(p, t) then
        assert losses_so_far > 0 "a write is lost although no disk has lost anything";
        for holder: node_id do
          -- A node in a still later term never follows this winner.
          if is_voter(holder) & nodes[holder].log[p].term = acknowledged[p].term & nodes[holder].term <= t then
            check_limits(holder, p, t);
          end;
        end;
      end;
    end;
    -- The manual admits any loss that is left, and promises nothing after it, so the run ends.
    assume !exists p: position do is_lost(p, t) end;
  end;
end;

procedure record_election(winner: node_id);
var t: later_term;
begin
  t := nodes[winner].term;
  elections[t].is_won := true;
  elections[t].log := nodes[winner].log;
  for other: node_id do
    if !knows_voter(winner, other) then
      elections[t].treated[other] := not_asked;
    elsif nodes[winner].answers[other] = silent & !needs_no_wait(winner) then
      elections[t].treated[other] := counted_as_down;
    end;
  end;
  check_promises();
end;

-- Each index keeps the acknowledgement of the earliest term, because every later leader must have that write.
procedure record_commit(n: node_id);
begin
  for p: position do
    if p <= nodes[n].commit & (acknowledged[p].term = 0 | nodes[n].term < acknowledged_in[p]) then
      acknowledged[p] := nodes[n].log[p];
      acknowledged_in[p] := nodes[n].term;
    end;
  end;
  check_promises();
end;

-- Parts of steps --------------------------------------------------------------------------------------------------------------

procedure become_follower(n: node_id);
begin
  nodes[n].role := follower;
  clear nodes[n].led_term_before;
  clear nodes[n].votes;
  clear nodes[n].answers;
  clear nodes[n].matched;
  clear nodes[n].commit;
end;

procedure adopt_term(n: node_id; term: term_number);
begin
  become_follower(n);
  nodes[n].term := term;
end;

procedure store_term(n: node_id; term: term_number);
begin
  adopt_term(n, term);
  nodes[n].stored_term := term;
end;

procedure confirm(n: node_id);
begin
  nodes[n].is_confirmed := true;
  nodes[n].lost_tip := 0;
end;

procedure restart(n: node_id);
begin
  adopt_term(n, nodes[n].stored_term);
  nodes[n].is_confirmed := false;
end;

function can_lose(n: node_id; kept: index): boolean;
begin
  return losses_so_far < LOSSES & kept < last_index(n);
end;

-- `evidence`: how far the node knows that its log may have reached; 0: it notices nothing.
procedure restart_with_loss(n: node_id; kept: index; evidence: log_tip);
begin
  restart(n);
  truncate(n, kept);
  if evidence > nodes[n].lost_tip then
    nodes[n].lost_tip := evidence;
  end;
  losses_so_far := losses_so_far + 1;
  every_loss_left_evidence := every_loss_left_evidence & evidence != 0;
end;

-- Whether an answer of `voter` would count for `n` (election_recv_vote_response, ballot_add).
function can_ask(n: node_id; voter: node_id): boolean;
begin
  return nodes[n].role = candidate & knows_voter(n, voter) & !nodes[n].votes[voter] & nodes[voter].term <= nodes[n].term;
end;

function can_append(n: node_id): boolean;
begin
  return nodes[n].role = leader & last_index(n) < ENTRIES;
end;

function has_committed_in_own_term(n: node_id): boolean;
begin
  return term_at(n, nodes[n].commit) = nodes[n].term;
end;

function is_on_majority(n: node_id; p: position): boolean;
var holders: group;
begin
  for other: node_id do
    holders[other] := other = n | nodes[n].matched[other] >= p;
  end;
  return is_majority(n, holders);
end;

-- Steps -----------------------------------------------------------------------------------------------------------------------

ruleset first_leader: node_id do
  startstate "all nodes are confirmed, in term 1"
  var count: 0..NODES;
  begin
    clear nodes;
    count := 0;
    for n: node_id do
      count := count + 1;
      nodes[n].is_old_voter := count <= OLD_VOTERS;
      nodes[n].is_new_voter := count > NODES - NEW_VOTERS;
      store_term(n, 1);
      confirm(n);
    end;
    assume nodes[first_leader].is_old_voter;
    nodes[first_leader].role := leader;
    newest_term := 1;
    delayed.term := 0;
    clear acknowledged;
    clear acknowledged_in;
    clear elections;
    losses_so_far := 0;
    every_loss_left_evidence := true;
  end;
end;

-- Crashes. The node is down until its next step.
ruleset n: node_id do
  rule "a node restarts with its whole log"
  begin
    restart(n);
  end;

  ruleset kept: index do
    rule "a node restarts, and has lost entries without evidence"
      can_lose(n, kept)
    ==> begin
      restart_with_loss(n, kept, 0);
    end;

    rule "a node restarts, has lost entries, and knows where its log ended"
      can_lose(n, kept)
    ==> begin
      restart_with_loss(n, kept, tip_of(n));
    end;

    rule "a node restarts, has lost entries, and does not know how many"
      can_lose(n, kept)
    ==> begin
      restart_with_loss(n, kept, (nodes[n].stored_term + 1) * (ENTRIES + 1));
    end;
  end;
end;

-- Candidates (election.c).
ruleset n: node_id do
  -- become_candidate. A voter that is being removed may still campaign.
  rule "a node campaigns"
    newest_term < TERMS & (nodes[n].is_old_voter | knows_voter(n, n))
  ==>
  var led_term_before: boolean;
  begin
    led_term_before := nodes[n].role = leader & nodes[n].term = newest_term;
    newest_term := newest_term + 1;
    store_term(n, newest_term);
    nodes[n].role := candidate;
    nodes[n].led_term_before := led_term_before;
    nodes[n].votes[n] := true;
    nodes[n].answers[n] := judge(n, tip_of(n));
  end;

  rule "the network delays a request"
    nodes[n].role = candidate & nodes[n].term < TERMS & delayed.term = 0
  ==> begin
    delayed.sender := n;
    delayed.term := nodes[n].term;
    delayed.tip := tip_of(n);
  end;

  -- replication_become_leader
  rule "a candidate wins"
    nodes[n].role = candidate & has_won(n)
  ==> begin
    record_election(n);
    become_follower(n);
    nodes[n].role := leader;
    confirm(n);
    if can_append(n) then
      append(n, command);
    end;
  end;
end;

-- Voters, asked by the candidate n (election_recv_request_vote, qualify_answer).
ruleset n: node_id; voter: node_id do
  rule "a voter grants its vote"
    can_ask(n, voter) & judge(voter, tip_of(n)) != not_covered
  ==> begin
    store_term(voter, nodes[n].term);
    nodes[n].votes[voter] := true;
    nodes[n].answers[voter] := judge(voter, tip_of(n));
  end;

  rule "a voter stores the term, and refuses"
    can_ask(n, voter)
  ==> begin
    store_term(voter, nodes[n].term);
    nodes[n].answers[voter] := judge(voter, tip_of(n));
  end;

  rule "a voter refuses before it has stored the term"
    can_ask(n, voter) & nodes[voter].stored_term < nodes[n].term
  ==> begin
    adopt_term(voter, nodes[n].term);
    nodes[n].answers[voter] := UNSTORED_TERM_PROVES_NOTHING ? not_covered : judge(voter, tip_of(n));
  end;

  -- The refusal carries the voter's term, so the candidate takes it for an answer to its current request.
  rule "a voter refuses a request of an earlier term"
    can_ask(n, voter) & delayed.term != 0 & delayed.sender = n & delayed.term < nodes[n].term
  ==> begin
    store_term(voter, nodes[n].term);
    nodes[n].answers[voter] := OLD_REQUEST_PROVES_NOTHING ? not_covered : judge(voter, delayed.tip);
  end;

  -- election_ignore_request_vote
  rule "a voter that hears a leader ignores the request"
    can_ask(n, voter) & nodes[voter].term < nodes[n].term
  ==> begin
    if IGNORED_REQUEST_IS_ANSWERED | judge(voter, tip_of(n)) = not_covered then
      nodes[n].answers[voter] := not_covered;
    elsif nodes[n].answers[voter] = silent then
      nodes[n].answers[voter] := ignored;
    end;
  end;
end;

-- Leaders (replication.c, membership.c).
ruleset n: node_id do
  rule "a leader appends a write"
    can_append(n)
  ==> begin
    append(n, command);
  end;

  rule "a leader appends the joint configuration"
    can_append(n) & (OLD_VOTERS < NODES | NEW_VOTERS < NODES) & !has_kind(n, joint_configuration) & has_committed_in_own_term(n)
  ==> begin
    append(n, joint_configuration);
  end;

  rule "a leader appends the new configuration"
    can_append(n) & !has_kind(n, new_configuration) &
    exists p: position do p <= nodes[n].commit & nodes[n].log[p].kind = joint_configuration end
  ==> begin
    append(n, new_configuration);
  end;

  -- replication_recv_append, ballot_matched
  ruleset other: node_id; last: index do
    rule "a follower stores the leader's log"
      nodes[n].role = leader & other != n & nodes[other].term <= nodes[n].term & last <= last_index(n)
    ==> begin
      store_term(other, nodes[n].term);
      for p: position do
        if p <= last & nodes[other].log[p].term != nodes[n].log[p].term then
          truncate(other, p - 1);
          nodes[other].log[p] := nodes[n].log[p];
        end;
      end;
      if has_committed_in_own_term(n) & last >= nodes[n].commit then
        confirm(other);
      end;
      -- A leader sends less than a follower has acknowledged only after it has forgotten that acknowledgement (has_lost).
      -- But an old message could be that short, and confirm a restarted node while the leader counts what it has lost.
      if NO_MESSAGE_OUTLIVES_ITS_RECEIVER | last > nodes[n].matched[other] then
        nodes[n].matched[other] := last;
      end;
    end;
  end;

  -- replication_advance_commit
  ruleset last: position do
    rule "a leader commits, and acknowledges to its clients"
      nodes[n].role = leader & last > nodes[n].commit & term_at(n, last) = nodes[n].term & is_on_majority(n, last)
    ==> begin
      nodes[n].commit := last;
      record_commit(n);
    end;
  end;
end;
