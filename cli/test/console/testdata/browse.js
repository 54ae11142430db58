// Runs scenes in headless Chromium: node browse.js SCENE…. The environment has CHROMIUM (its path),
// CONSOLE (the URL), REDIS (host:port) and HOSTILE (the text that the test has put into keys and values).
"use strict";
const assert = require("node:assert/strict");
const net = require("node:net");
const path = require("node:path");
const { chromium } = require("playwright-core");

const { CHROMIUM, CONSOLE, REDIS, HOSTILE, SCREENSHOTS } = process.env;
const problems = [];

// redis sends commands to the namespace, and returns when all are answered.
function redis(...commands) {
  const encode = (words) => `*${words.length}\r\n` + words.map((w) => `$${Buffer.byteLength(w)}\r\n${w}\r\n`).join("");
  const [host, port] = REDIS.split(":");
  return new Promise((resolve, reject) => {
    let replies = "";
    const socket = net.connect(Number(port), host).on("error", reject).on("data", (data) => (replies += data));
    socket.on("close", () => (/^-/m.test(replies) ? reject(new Error(replies)) : resolve()));
    socket.write([["AUTH", "default", "none"], ...commands, ["QUIT"]].map(encode).join(""));
  });
}

// open returns a page that notes whatever a user's text or a foreign resource would cause.
async function open(browser, options = {}) {
  const page = await (await browser.newContext({ viewport: { width: 1280, height: 800 }, ...options })).newPage();
  page.setDefaultTimeout(60000);
  page.on("dialog", (dialog) => problems.push("a dialog: " + dialog.message()));
  page.on("pageerror", (error) => problems.push(String(error)));
  page.on("console", (message) => /Content Security Policy/.test(message.text()) && problems.push(message.text()));
  page.on("request", (request) => {
    if (!request.url().startsWith(CONSOLE) || request.method() !== "GET") problems.push(`${request.method()} ${request.url()}`);
  });
  return page;
}

const shows = (page, selector, text) => page.locator(selector).filter({ hasText: text }).first().waitFor();

// visit opens a tab. A page gives the nodes only some seconds, and says so if they needed more.
async function visit(page, title) {
  const link = page.getByRole("link", { name: title, exact: true });
  const target = new URL(await link.getAttribute("href"), CONSOLE).href;
  await link.click();
  await page.waitForURL(target);
  while (await page.getByText("Incomplete.").count()) await page.reload();
}

// seen checks that no markup of a user is in the page, and that the page fits a phone.
async function seen(page, name) {
  assert.equal(await page.locator("main :is(img, script, marquee)").count(), 0, name);
  const usual = page.viewportSize();
  await page.setViewportSize({ width: 420, height: 800 });
  // Only a table may scroll sideways, within its card.
  const tooWide = () => [document.documentElement, ...document.querySelectorAll("nav, .card:not(:has(table))")]
    .filter((e) => e.scrollWidth > e.clientWidth).map((e) => `${e.tagName} ${e.className} ${e.scrollWidth}`);
  assert.deepEqual(await page.evaluate(tooWide), [], name);
  if (SCREENSHOTS) await page.screenshot({ path: path.join(SCREENSHOTS, `${name}-narrow.png`), fullPage: true });
  await page.setViewportSize(usual);
  for (const colorScheme of SCREENSHOTS ? ["dark", "light"] : []) {
    await page.emulateMedia({ colorScheme });
    await page.screenshot({ path: path.join(SCREENSHOTS, `${name}-${colorScheme}.png`), fullPage: true });
  }
}

const background = (page) => page.evaluate(() => getComputedStyle(document.body).backgroundColor);

const scenes = {
  async overview(browser) {
    const page = await open(browser, { colorScheme: "dark" });
    await page.goto(CONSOLE);
    await shows(page, "h1", /Healthy|Serving/); // the machine's disk may cause a warning
    await shows(page, "#clients", "Can write");
    await shows(page, "#map .in", "dc-b");
    await shows(page, "#map .out", /paused\s*resting/);
    await shows(page, "#nodes-up", "1 of 1");
    await page.locator(".cells .cell.ok").nth(1).waitFor();
    // The page refreshes itself until the second sample has come.
    await page.locator(".plot", { hasText: /commands [\d.]+k?\/s/ }).waitFor();
    await shows(page, ".plot", /largest node [\d.]+ [MG]iB/);
    await shows(page, ".plot", /fullest node \d+%/);
    // The first sample has no throughput, and it is the nearest one to the plot's left edge.
    const throughput = page.locator(".plot", { hasText: "Throughput" });
    await throughput.locator("svg").hover({ position: { x: 2, y: 50 } });
    await throughput.filter({ hasText: /at \d\d:\d\d:\d\d\s*commands –/ }).waitFor();
    await page.mouse.move(0, 0);
    await throughput.filter({ hasText: /Throughput\s*commands [\d.]+k?\/s/ }).waitFor();
    await seen(page, "overview");
    await page.emulateMedia({ colorScheme: "dark" });

    const dark = await background(page);
    await page.click("#theme");
    await page.reload();
    assert.notEqual(await background(page), dark);
    await page.click("#theme");
    assert.equal(await background(page), dark);

    await page.route("**/*", (route) => route.abort());
    await page.locator("#stale").waitFor();
  },

  async keys(browser) {
    const page = await open(browser);
    await page.goto(CONSOLE);
    await visit(page, "Tables and keys");
    await shows(page, "#tables", HOSTILE);
    await shows(page, "#large", "queue:mail");
    await shows(page, "#hot", '"bin:\\xff\\u202e"');
    await seen(page, "keys");
    await page.locator("#hot").getByText("bin:").click();
    await shows(page, "#searched", "Changes found: 120; these are the last 100");
    await shows(page, "#history tr:first-child", '"120"');

    await page.getByLabel("Key", { exact: true }).fill(HOSTILE + ":1");
    await page.getByLabel("Period").selectOption("1h");
    await page.getByRole("button", { name: "Show history" }).click();
    await shows(page, "#searched", "Changes found: 2.");
    await shows(page, "#history tr:first-child", "<marquee>");
    assert.equal(await page.locator("#history a").first().textContent(), HOSTILE + ":1");
    await seen(page, "history");
  },

  async replication(browser) {
    const page = await open(browser);
    await page.goto(CONSOLE);
    await visit(page, "Changefeeds and links");
    await shows(page, "#changefeeds tr", /archive\s*normal\s*file:/);
    await shows(page, "#changefeeds code", "changefeed resume");
    await shows(page, "#links tr", /dc-b\s*← incoming/);
    await seen(page, "changefeeds");
    await visit(page, "Conflicts");
    await shows(page, ".conflict", "price:1");
    assert.deepEqual(await page.locator(".conflict .value").allTextContents(), ["here " + HOSTILE, "there " + HOSTILE]);
    await seen(page, "conflicts");
    console.log(await page.locator(".side code").first().textContent());
  },

  async live(browser) {
    const page = await open(browser);
    await page.goto(CONSOLE);
    await visit(page, "Live changes");
    await page.getByLabel("Pattern of keys").fill("live:*");
    await page.getByRole("button", { name: "Filter" }).click();
    await page.waitForURL(/match=live/);
    await shows(page, "#state", "live");
    await redis(["SET", "other:1", "v"], ["SET", "live:" + HOSTILE, HOSTILE], ["HSET", "live:h", "f", "v"], ["DEL", "live:h"]);
    await page.locator("#live tr").nth(2).waitFor();
    const keys = await page.locator("#live a").allTextContents();
    assert.deepEqual(keys.sort(), ["live:" + HOSTILE, "live:h", "live:h"]);
    await seen(page, "changes");

    await redis(["MSET", ...Array.from({ length: 20000 }, (_, i) => ["live:{m}" + i, "v"]).flat()]);
    await shows(page, "#remark", "came too fast");
    await page.click("#pause");
    await shows(page, "#state", "paused");
  },

  async login(browser) {
    const keysPage = CONSOLE + "console/history?namespace=default&key=secret:1";
    for (const [username, password, admitted] of [
      ["default", "wrong", false], ["default", "the-password", true],
      ["reader", "reads-all", true], ["narrow", "reads-some", false],
    ]) {
      const page = await open(browser, { httpCredentials: { username, password }, ignoreHTTPSErrors: true });
      assert.equal((await page.goto(CONSOLE)).status(), 200);
      assert.equal((await page.goto(keysPage)).status(), admitted ? 200 : 401, username);
      assert.equal((await page.content()).includes("the-value"), admitted, username);
      if (!admitted) await seen(page, "login");
      if (admitted) {
        await visit(page, "Live changes");
        await shows(page, "#state", "live");
      }
    }
  },
};

(async () => {
  const browser = await chromium.launch({ executablePath: CHROMIUM, args: ["--disable-gpu", "--disable-quic"] });
  try {
    for (const scene of process.argv.slice(2)) await scenes[scene](browser);
    assert.deepEqual(problems, []);
  } finally {
    await browser.close();
  }
})().catch((error) => {
  console.error(error, problems);
  process.exitCode = 1;
});
