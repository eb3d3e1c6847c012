// The real cores in WebAssembly, under their stepper (src/tools/sim/cores/stepper.h, src/tools/lab/lab.h). Nothing here needs a browser.

// The arguments of the stepper's functions. L: 64 bits; n: a size or a flag; p: a place on a way, from 1; t: a text; s: a standing.
const ARGUMENTS = {
  abort_change: 'L', campaign: 'L', compact: 'LLL', copy_disk: 'L', crash: 'Ln', cut: 'LLn', deliver: 'LLp', drop: 'LLp', duplicate: 'LLp',
  fail_disk: 'L', fail_read: 'L', gone: 'LL', hold_disk: 'Ln', hold_entries: 'Ln', install: 'LL', link: 'LLn', park: 'Ls', pass: 'LL',
  persist: 'Ln', propose: 'LL', read: 'Ln', set_back: 'L', start: 'LLn', step_down: 'Lt', transfer: 'LL', wipe: 'L',
}
const STANDINGS = ['able', 'last-choice', 'unable']
const SIDE = 8 // of the table of ways: CORE_NODES_MAX + 1
const NOT_SUPPORTED = 58 // of WASI

// bytes: lab.wasm
export async function loadCore(bytes) {
  const core = new Core(), none = () => NOT_SUPPORTED
  const { instance } = await WebAssembly.instantiate(bytes, {
    env: { log_put: text => { core.lastWords = core.text(text).trim() } },
    wasi_snapshot_preview1: { fd_write: none, fd_seek: none, fd_close: none },
  })
  core.c = instance.exports
  core.c._initialize()
  return core
}

class Core {
  stepper = 0
  borrowed = [] // texts in the core's memory, until the call is over

  text(at) {
    const bytes = new Uint8Array(this.c.memory.buffer)
    return bytes[at] === 0 ? '' : new TextDecoder().decode(bytes.subarray(at, bytes.indexOf(0, at)))
  }

  lend(text) {
    const bytes = new TextEncoder().encode(`${text}\0`), at = this.c.mem_alloc(bytes.length)
    new Uint8Array(this.c.memory.buffer).set(bytes, at)
    this.borrowed.push(at)
    return at
  }

  // Fills the draft with numbers, flags and lists. Lua writes an empty list as {}.
  draft(fields, kind) {
    this.c.lab_begin(kind ? this.lend(kind) : 0)
    for (const [name, value] of Object.entries(fields)) {
      const at = this.lend(name)
      for (const one of typeof value === 'object' ? Object.values(value) : [value]) this.c.lab_put(at, BigInt(one))
    }
  }

  begin(options) {
    if (this.stepper && !this.ended) this.c.stepper_free(this.stepper)
    this.draft(options)
    // ways: for each message { id, sent }, as the stepper has them. arrived: the ids of those that were delivered since somebody emptied it.
    Object.assign(this, { options, stepper: this.c.lab_new(), ended: undefined, lastWords: undefined, now: 0, sentCount: 0,
      ways: Array.from({ length: SIDE * SIDE }, () => []), arrived: new Set() })
  }

  invoke(name, values) {
    const { c, stepper } = this, [first, second, third, fourth, fifth] = values
    if (name === 'set_disk') {
      this.draft({ entries: fourth })
      return c.lab_set_disk(stepper, BigInt(first), BigInt(second), BigInt(third), BigInt(fifth))
    }
    if (name === 'change') {
      this.draft(second)
      return c.lab_change(stepper, BigInt(first), BigInt(third), fourth)
    }
    if (name === 'receive') {
      const { type, ...fields } = first
      this.draft(fields, type)
      return c.lab_receive(stepper)
    }
    const convert = { L: BigInt, n: value => Math.min(value, 2 ** 32 - 1), p: value => value - 1, t: value => this.lend(value),
      s: value => STANDINGS.indexOf(value) }
    return c[`stepper_${name}`](stepper, ...values.map((value, i) => convert[ARGUMENTS[name][i]](value)))
  }

  // Makes a call as lua/tools/sim/scenario/record.lua notes it. -> { result, said: the lines of the narrative, "ID what" }
  // A failed CHECK ends the cores: `ended` says why, and only a call of 'new' does anything from then on.
  call([name, ...values]) {
    if (this.ended && name !== 'new') return { said: [] }
    try {
      const result = name === 'new' ? this.begin(values[0]) : this.invoke(name, values)
      if (name === 'pass' && values[0] === 0) this.now += values[1]
      if (name === 'deliver' || name === 'drop') {
        const [message] = this.way(values[0], values[1]).splice(values[2] - 1, 1)
        if (name === 'deliver') this.arrived.add(message.id)
      }
      this.countMessages()
      return { result, said: this.text(this.c.stepper_trace(this.stepper)).split('\n').slice(0, -1) }
    } catch (error) {
      if (!(error instanceof WebAssembly.RuntimeError)) throw error
      this.ended = this.lastWords ?? error.message
      return { said: [] }
    } finally {
      for (const at of this.borrowed.splice(0)) this.c.mem_free(at)
    }
  }

  way(from, to) {
    return this.ways[from * SIDE + to]
  }

  countMessages() {
    const at = this.c.lab_counts(this.stepper), counts = new Uint32Array(this.c.memory.buffer, at, SIDE * SIDE)
    for (let i = SIDE; i < counts.length; i++) {
      const way = this.ways[i]
      if (way.length > counts[i]) way.length = counts[i]
      while (way.length < counts[i]) way.push({ id: ++this.sentCount, sent: this.now })
    }
  }

  // Returns the ms until a node's next deadline; Infinity: it has none.
  wakeIn(id) {
    const ms = this.c.stepper_wake_in(this.stepper, BigInt(id))
    return ms < 0n ? Infinity : Number(ms)
  }

  // Lets leaders commit entries of earlier terms by counting, or not.
  breakTheRule(broken) {
    this.c.lab_break_the_rule(broken)
  }

  // Returns what lab_view writes, with `id` and `sent` of each message, and `broken`: what the checks have found first, if anything.
  view(most) {
    const view = JSON.parse(this.text(this.c.lab_view(this.stepper, most))), broken = this.c.stepper_broken(this.stepper)
    for (const message of view.messages) Object.assign(message, this.way(message.from, message.to)[message.place - 1])
    return { ...view, broken: broken ? this.text(broken) : this.ended }
  }
}
