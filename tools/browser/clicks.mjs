// Restores lost volumes and undoes the restore through the dashboard. Usage: `clicks.mjs URL FOLDER`
import assert from 'node:assert/strict'
import { launch, open, settled } from './browser.mjs'
import { click, confirm, looker, shows } from './person.mjs'

const [url, folder] = process.argv.slice(2)
const browser = await launch()
const began = Date.now()
const look = looker(folder)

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
  await shows(page, 'Quorum lost', 'they create blank volumes')
  await look(page, `${name}-overview`)
  await press(page, 'All steps')
  await settled(page)
  await press(page, 'Plan a manual restore')
  await settled(page)
  await shows(page, 'Ready: main of', 'Pause everything that runs')
  await look(page, `${name}-plan`)
  await press(page, 'Apply this plan')
  await confirm(page, 'This creates new volumes for a, b and c of etcd main', 'Nothing is deleted')
  await settled(page)
  await shows(page, 'Stage 1 of 2 is done')
  await look(page, `${name}-first-stage`)
  // Too early: the first-stage members are not running yet.
  await press(page, 'Next stage')
  await confirm(page, 'its second-stage volumes: vol-')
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
  await shows(page, 'Restored: the volumes of main')
  await look(page, `${name}-restored`)
  await masters('down')
  await press(page, 'Undo')
  await confirm(page, 'This retires', 'will be lost')
  await settled(page)
  await shows(page, 'Undone:', 'had no volume before', 'Keep kops paused')
  await look(page, `${name}-undone`)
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
  await restore(await open(browser, url, { theme: 'light', width: 1100 }), click, 'mouse')
  await restore(await open(browser, url, { theme: 'dark', width: 700 }), type, 'keyboard')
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
console.log(`ok  restored and undone twice, by mouse and by keyboard; no view has a fault, in ${((Date.now() - began) / 1000).toFixed(0)} s`)
