// Restores six lost volumes through the dashboard, undoes that, and restores them again. Usage: `clicks.mjs URL FOLDER`
import assert from 'node:assert/strict'
import { launch, open, reload, settled } from './browser.mjs'
import { click, confirm, looker, shows, text } from './person.mjs'

const [url, folder] = process.argv.slice(2)
const browser = await launch()
const began = Date.now()
const look = looker(folder)
const PLAN = 'Plan a manual restore of main and events (k8s.example.com)'

/** Presses a button by keyboard: tabs to it from the top of the page, then presses Enter. */
async function type(page, label) {
  await page.evaluate(() => { document.activeElement?.blur(); getSelection().removeAllRanges() })
  for (let tabs = 0; tabs < 200; tabs++) {
    await page.keyboard.press('Tab')
    const focused = await page.evaluate(() => document.activeElement?.textContent?.trim())
    if (focused === label) return page.keyboard.press('Enter')
  }
  assert.fail(`Tab does not lead to ${label}`)
}

/** Starts or stops the control-plane nodes, as an operator would. */
const masters = state => fetch(`${url}masters/${state}`, { method: 'POST' }).then(answer => assert.ok(answer.ok))

async function restore(page, press, name) {
  await shows(page, 'Quorum lost', 'Run kops only as')
  await look(page, `${name}-overview`)
  await press(page, PLAN)
  await settled(page)
  await shows(page, 'Ready: the etcd clusters main and events of', 'Pause everything that runs')
  await look(page, `${name}-plan`)
  await press(page, 'Apply this plan')
  await confirm(page, 'This creates new volumes for a, b and c of etcd main', 'a, b and c of etcd events', 'Nothing is deleted')
  await settled(page)
  await shows(page, 'Stage 1 of 2 is done')
  await look(page, `${name}-first-stage`)
  // Too early: the first-stage members are not running yet.
  await press(page, 'Next stage')
  await confirm(page, 'etcd main', 'etcd events', 'its second-stage volumes')
  await settled(page)
  await shows(page, 'The request was not completed', 'must be running and healthy')
  await look(page, `${name}-too-early`)
  await press(page, 'Try again')
  await confirm(page, 'new volume', 'are not repeated')
  await settled(page)
  await shows(page, 'must be running and healthy')
  await masters('up')
  // An operator who reopens the dashboard must be able to find the unfinished restore.
  await press(page, 'All etcd clusters')
  await settled(page)
  await shows(page, 'Restore not finished')
  await press(page, 'main')
  await settled(page)
  await shows(page, 'unfinished restore', 'etcdctl endpoint health')
  await look(page, `${name}-under-way`)
  await press(page, 'Next stage')
  await confirm(page, 'its second-stage volumes')
  await settled(page)
  await shows(page, 'Restored: the volumes of the etcd clusters main and events')
  await look(page, `${name}-restored`)
  await masters('down')
  await press(page, 'Undo')
  await confirm(page, 'This retires', 'will be lost')
  await settled(page)
  await shows(page, 'Undone:', 'without a volume', 'Keep kops paused')
  await look(page, `${name}-undone`)
}

/** Restores all six volumes, and reloads the page after every click. */
async function restoreWithReloads(page) {
  const visit = async (label, name, ...words) => {
    await click(page, label)
    await settled(page)
    await shows(page, ...words)
    await look(page, `reloaded-${name}`)
  }
  const send = async label => {
    await click(page, label)
    await confirm(page, 'etcd main', 'etcd events')
    await settled(page)
    await reload(page)
  }
  assert.ok(!(await text(page)).includes('etcd-backup recover'), 'the default stack has no `recover`')
  await visit(PLAN, 'plan', 'Ready: the etcd clusters main and events of')
  await reload(page)
  await visit(PLAN, 'plan-again', 'Ready: the etcd clusters main and events of')
  await send('Apply this plan')
  await shows(page, 'Restore not finished')
  assert.doesNotMatch(await text(page), /\b[abc] lost/)
  await look(page, 'reloaded-between-stages')
  await visit('All steps', 'start-nodes', 'etcd-cluster-created', 'waits for its stage')
  await masters('up')
  await reload(page)
  await visit('All steps', 'second-stage', 'Next stage')
  await send('Next stage')
  await masters('up')
  await reload(page)
  await shows(page, 'The volumes were restored at')
  await look(page, 'reloaded-restored')
  await visit('All steps', 'closing-steps', 'hashkv', 'rolling-update', 'terraform import', 'Allow')
}

/** Finds an etcd cluster by a part of its name. */
async function find(page, press, name) {
  await page.getByLabel('Cluster').fill(name)
  await press()
  await settled(page)
  await shows(page, '1 etcd cluster: nothing to do', `${name}.example.com`)
  assert.equal(page.url(), `${url}?theme=light`, 'the page was loaded again')
}

try {
  await restore(await open(browser, url, { theme: 'dark', width: 700 }), type, 'keyboard')
  await restoreWithReloads(await open(browser, url, { theme: 'light', width: 1100 }))
  const page = await open(browser, url, { theme: 'light', width: 1100 })
  await find(page, () => click(page, 'Find'), 'team-2')
  await find(page, () => page.keyboard.press('Enter'), 'team-3')
  await look(page, 'found')
  for (const theme of ['light', 'dark']) {
    for (const width of [320, 600, 1400]) {
      const page = await open(browser, url, { theme, width })
      await look(page, `${theme}-${width}-overview`)
      await click(page, 'events')
      await settled(page)
      await look(page, `${theme}-${width}-etcd-cluster`)
      await page.locator('#widget table button').first().click()
      await settled(page)
      await look(page, `${theme}-${width}-point`)
      await page.close()
    }
  }
} finally {
  await browser.close()
}
console.log(`ok  restored and undone by keyboard, and restored by mouse with reloads; no view has a fault, in ${((Date.now() - began) / 1000).toFixed(0)} s`)
