// Logs in with a token where the node wants one, and logs out.
import { clientWith, login, LOGIN_KEY } from './connection.js'
import { make, setText } from './dom.js'

export function logOut() {
  sessionStorage.removeItem(LOGIN_KEY)
  location.reload()
}

// The token is kept with the id of the cluster, which the node names even if it refuses a ping.
async function logIn(token) {
  const { cluster } = await clientWith(undefined).call('tidelock.ping').catch(refusal => refusal.data ?? Promise.reject(refusal))
  if (/^0+$/.test(cluster)) throw new Error('The node is starting. Try again.')
  try {
    sessionStorage.setItem(LOGIN_KEY, JSON.stringify({ token, clusterId: cluster }))
  } catch {
    throw new Error('The browser does not let this page keep a token. In its settings for this site, allow it to store data.')
  }
  location.reload()
}

// Shows a form at the top of the page, with the reason why the node refuses.
export function askForToken(refusal) {
  const form = document.getElementById('token')
  if (form) return
  const field = make('input', { id: 'token-field', type: 'password', autocomplete: 'off', required: true, pattern: '[!-:<-~]+' })
  const reason = make('small', { role: 'alert' }, refusal.message)
  const submit = event => {
    event.preventDefault()
    logIn(field.value.trim()).catch(error => setText(reason, error.message))
  }
  document.querySelector('header').after(make('form', { id: 'token', 'aria-label': 'Access', submit },
    make('label', { for: field.id }, 'Token'), field, make('button', {}, 'Enter'), reason))
  field.focus()
}

Object.assign(document.getElementById('logout'), { hidden: !login, onclick: logOut })
// The Back button may restore a page that was logged in before a logout.
addEventListener('pageshow', event => event.persisted && login && location.reload())
