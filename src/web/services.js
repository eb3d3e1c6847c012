// Shows the services, each with a form for every command and query that a client can call.
import { chooseDefault, chooser, offerIdentities } from './act_as.js'
import { byMount, db, STALE } from './connection.js'
import { make, setText } from './dom.js'
import { makeForm } from './form.js'
import { offerFunctions, pick, picker } from './picker.js'
import { readUsage } from './usage.js'

const USAGE_EVERY = 5 // seconds

let forms = new Map() // by MOUNT.NAME: { text, form, allow }; `text` is what the form was made from
let shown // the code in force that the forms are for
let turns = 0

// A command that has not changed keeps its form, and so what somebody has typed there.
function formOf(mount, name, offer, reads, kept) {
  const key = `${mount}.${name}`
  const text = JSON.stringify([offer, reads])
  const old = forms.get(key)
  const form = old?.text === text ? old.form : makeForm(mount, name, offer, reads, old?.form.inputs)
  kept.set(key, { text, form, allow: offer.allow })
  return form.element
}

// Returns the service's forms by kind, without empty groups.
function groupsOf(mount, offered, kept) {
  const group = (kind, offers, reads) => {
    const names = Object.keys(offers).filter(name => !offers[name].internal)
    const entries = names.map(name => [`${mount}.${name}`, formOf(mount, name, offers[name], reads, kept)])
    return { title: `${mount}: ${kind}`, forms: new Map(entries) }
  }
  const anyName = offered.open ? { '*': { help: 'the service takes any name' } } : {}
  return [group('commands', { ...offered.commands, ...anyName }, false), group('queries', offered.queries, true)]
    .filter(one => one.forms.size > 0)
}

function makeService(mount, offered, kept) {
  const groups = groupsOf(mount, offered, kept)
  const module = offered.name === mount ? '' : `${offered.name} `
  const element = make('div', { id: `service-${mount}`, class: 'service' },
    make('h2', {}, mount, ' ', make('small', {}, `${module}version ${offered.version}`)), ...groups.flatMap(group => [...group.forms.values()]))
  const [first] = groups[0]?.forms.keys() ?? []
  const link = make('a', { href: `#service-${mount}`, click: () => first && pick(first) }, mount)
  return { groups, element, link }
}

function showAll(services) {
  const kept = new Map()
  const focused = document.activeElement
  const list = document.getElementById('services'), { scrollTop } = list
  const mounts = Object.keys(services).sort(byMount)
  const made = mounts.map(mount => makeService(mount, services[mount], kept))
  for (const [key, { form }] of forms) if (kept.get(key)?.form !== form) form.close()
  forms = kept
  offerFunctions(made.flatMap(service => service.groups))
  list.replaceChildren(chooser, picker, ...(made.length > 0 ? made.map(service => service.element)
    : [make('p', {}, 'No service runs here. Deploy one: ', make('code', {}, 'tidelock deploy FILE'))]))
  document.getElementById('places').replaceChildren(...made.map(service => service.link))
  focused.focus({ preventScroll: true }) // moving an element takes the focus from it
  list.scrollTop = scrollTop
}

async function showUsage() {
  const usage = await readUsage()
  for (const [key, { form }] of forms) setText(form.usage, usage.get(key) ?? '')
}

// Call it once a second. Asks what the services offer if other code is in force than last time.
export async function showServices(status) {
  const code = JSON.stringify(status.service.mounts ?? {})
  await offerIdentities(status.cluster)
  try {
    if (code !== shown) {
      showAll(await db.call('tidelock.commands', [], STALE))
      shown = code
    }
    chooseDefault(Array.from(forms.values(), ({ allow }) => allow))
    if (turns++ % USAGE_EVERY === 0) await showUsage()
  } catch (refusal) {
    if (shown === undefined)
      document.getElementById('services').replaceChildren(make('p', {}, `The node does not say what its services offer: ${refusal.message}.`))
  }
}
