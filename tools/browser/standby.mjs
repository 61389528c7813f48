// Restores main and events from their copies, through a standby region's dashboard. Usage: `standby.mjs URL FOLDER`
import assert from 'node:assert/strict'
import { launch, open, settled } from './browser.mjs'
import { click, confirm, looker, shows } from './person.mjs'

const [url, folder] = process.argv.slice(2)
const browser = await launch()
const look = looker(folder)

try {
  const page = await open(browser, url, { theme: 'light', width: 1100 })
  await look(page, 'standby-overview')
  const row = page.locator('#widget li', { hasText: /^\s*main\b/ })
  const button = row.getByRole('button', { name: /^Plan a manual restore of / })
  assert.equal(await button.count(), 1, 'the copies of main should have a button')
  await button.click()
  await settled(page)
  // No volume shows the members' zones, so this plan is refused, and its advice has a guess.
  assert.equal(await page.getByRole('button', { name: 'Apply this plan' }).count(), 0, 'a guess should not be applied unseen')
  await look(page, 'standby-zones')
  await page.getByRole('button', { name: /^Plan a restore of / }).click()
  await settled(page)
  await shows(page, 'Ready: the etcd clusters main and events of')
  await look(page, 'standby-plan')
  await click(page, 'Apply this plan')
  await confirm(page, 'etcd main', 'etcd events')
  await settled(page)
  await look(page, 'standby-restored')
} finally {
  await browser.close()
}
