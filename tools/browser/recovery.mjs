// Recovers a control plane from its survivor, or replaces a lost member, through the dashboard.
// Usage: `recovery.mjs URL FOLDER mistype|recover|replaceMember|pictures`
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { launch, open, picture, settled } from './browser.mjs'
import { click, looker, shows, text } from './person.mjs'

const [url, folder, task] = process.argv.slice(2)
const browser = await launch()
const look = looker(folder)
const LIGHT = { theme: 'light', width: 1100 }
const NARROW = { theme: 'dark', width: 320 }
const MAX_CLICKS = 900

async function press(page, label) {
  await click(page, label)
  await settled(page)
}

/** Presses the button repeatedly, until the view contains the given text. */
async function until(page, label, words, intervalMs = 1000) {
  for (let presses = 0; presses < MAX_CLICKS; presses++) {
    if ((await text(page)).includes(words)) return
    await shows(page, label)
    await pause(intervalMs)
    await press(page, label)
  }
  assert.fail(`"${words}" does not come: ${await text(page)}`)
}

async function plan(screen) {
  const page = await open(browser, url, screen)
  await press(page, 'Recover')
  await until(page, 'Check again', 'Plan: recovery of k8s.example.com')
  await shows(page, 'member b')
  return page
}

const nameField = page => page.getByLabel("type the cluster name")

async function checkReadiness() {
  const page = await open(browser, url, NARROW)
  await press(page, 'Check readiness')
  await shows(page, 'Readiness of the recover function', 'Ready:')
  await look(page, 'readiness')
  await page.close()
}

async function mistype() {
  await checkReadiness()
  const page = await plan(NARROW)
  await look(page, 'recovery-narrow-plan')
  for (const name of ['', 'staging.example.com']) {
    await nameField(page).fill(name)
    await press(page, 'Start')
    await shows(page, 'Not confirmed')
  }
  await look(page, 'recovery-wrong-name')
}

async function recover() {
  const page = await plan(LIGHT)
  await look(page, 'recovery-plan')
  await nameField(page).fill('K8s.example.com ')
  await page.keyboard.press('Enter')
  await settled(page)
  // The recovery stays in this phase until the test lets the restored members start.
  await until(page, 'Refresh', 'The stack is at this step: Start new nodes')
  await look(page, 'recovery-running')

  // This page shares nothing with the first one, like a browser that was closed and opened again.
  const reopened = await open(browser, url, LIGHT)
  await shows(reopened, 'starting new nodes', 'Show progress')
  await look(reopened, 'recovery-reopened')

  assert.ok((await fetch(`${url}members/start`, { method: 'POST' })).ok)
  await until(page, 'Refresh', 'Finished: recovery')
  await shows(page, 'is running again', 'Next steps')
  await look(page, 'recovery-ended')
  await press(reopened, 'Refresh')
  await shows(reopened, 'Recovered ')
  await look(reopened, 'recovery-reopened-ended')
  await press(reopened, 'main')
  await shows(reopened, 'Recovered ')
  await look(reopened, 'recovery-etcd-cluster')
}

async function replaceMember() {
  const page = await open(browser, url, NARROW)
  await shows(page, 'Member lost')
  await look(page, 'replacement-offered')
  await page.locator('#widget button.primary', { hasText: 'Replace member' }).click({ timeout: 30_000 })
  await settled(page)
  await until(page, 'Check again', 'Plan: replacement of member b')
  await look(page, 'replacement-plan')
  await nameField(page).fill('k8s.example.com')
  await press(page, 'Start')
  await until(page, 'Refresh', 'Finished: replacement of member b', 4000)
  await look(page, 'replacement-ended')
  await press(page, 'All etcd clusters')
  await until(page, 'Refresh', 'Backed up')
}

async function pictures() {
  for (const theme of ['light', 'dark']) {
    await picture(await plan({ theme, width: 960 }), `${folder}/recovery-${theme}.png`, 520)
  }
}

try {
  await { mistype, recover, replaceMember, pictures }[task]()
} finally {
  await browser.close()
}
