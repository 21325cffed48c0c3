// SPDX-License-Identifier: Apache-2.0
/**
 * The console in Chromium, for a small CDN and for a large one: the time until each view shows its data,
 * what the browser downloads, and what an open console costs the server.
 *
 *     node bench/console.ts [zones] [records] [endpoints] [rounds]
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type Browser, chromium } from "playwright-core";
import { freePort } from "../test/support/ports.ts";
import { spentMs } from "./idle.ts";
import { inFolder, logLine, median, round, storeResults, tableText } from "./kit.ts";
import { compileProgram, type Server, startAzimuth } from "./server.ts";
import { APEX, hostName, writeZone } from "./zones.ts";

const [zones = 100_000, records = 1_000_000, endpoints = 4096, rounds = 5] = process.argv
  .slice(2)
  .map(Number);
const SMALL = { zones: 10, records: 100, endpoints: 24 };
type Size = typeof SMALL;

const WAIT_MS = 300_000;
const WATCH_MS = 4000 * rounds;

function resourcesOf(folder: string, size: Size): string {
  writeZone(join(folder, "zone"), size.records);
  mkdirSync(join(folder, "zones"));
  const text = "@ 300 SOA ns1.example. h.example. 1 7200 1800 259200 120\n@ 300 NS ns1.example.\n";
  for (let i = 1; i < size.zones; i += 1)
    writeFileSync(join(folder, "zones", `customer${i}.example.zone`), text);
  const pops = Array.from({ length: Math.max(8, size.endpoints / 64) }, (_, i) => `pop${i}`);
  const place = (i: number) =>
    `latitude: ${((i * 37) % 100) - 40}, longitude: ${((i * 97) % 280) - 130}`;
  const machines = Array.from(
    { length: size.endpoints },
    (_, i) => `      m${i}: { pop: ${pops[i % pops.length]}, v4: 198.18.${i >> 8}.${i & 255} }`,
  );
  return `pops:
${pops.map((id, i) => `  ${id}: { ${place(i)} }`).join("\n")}
maps: { world: { country: default, default: EU } }
pools:
  www:
    endpoints:
${machines.join("\n")}
policies: { www: { pool: www } }
zoneFolders: [{ folder: zones }]
zones: { ${APEX}: { file: zone, steer: { www: www } } }
`;
}

/** Addresses, each with a text that shows that its data has come. Searches look for the last entry. */
function viewsOf(size: Size): Readonly<Record<string, readonly [string, string]>> {
  const zone = `customer${size.zones - 1}.example`;
  const host = hostName(size.records - 1).split(".")[0]!;
  const machine = `m${size.endpoints - 1}`;
  return {
    overview: ["overview", "pop7"],
    endpoints: ["steering/endpoints", "www/m"],
    findEndpoint: [`steering/endpoints?find=${machine}`, `www/${machine}`],
    zones: ["zones", "customer1"],
    findZone: [`zones?find=${zone}`, zone],
    records: [`zones/${APEX}`, "host00000"],
    findRecord: [`zones/${APEX}?find=${host}`, host],
  };
}

/** With an empty cache: from the beginning of the navigation until the text is there. */
async function open(browser: Browser, url: string, text: string) {
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
  await page.goto(url, { waitUntil: "commit" });
  const isThere = `[...document.querySelectorAll("tbody")].some((one) => one.textContent.includes(${JSON.stringify(text)}))`;
  // The policy of the page forbids `eval`, which `waitForFunction` needs for a text.
  const ms = await page.evaluate<number>(`new Promise((resolve, reject) => {
    const look = () => (${isThere} ? resolve(performance.now()) : requestAnimationFrame(look));
    setTimeout(reject, ${WAIT_MS / 5}, "the view has no data");
    look();
  })`);
  return { page, ms };
}

async function cpuPercent({ pid }: Server): Promise<number> {
  const [begun, spent] = [performance.now(), spentMs(pid)];
  await pause(WATCH_MS);
  return (100 * (spentMs(pid) - spent)) / (performance.now() - begun);
}

async function waitForRest(server: Server, url: string, size: Size): Promise<void> {
  for (const end = Date.now() + WAIT_MS; Date.now() < end; ) {
    const spent = spentMs(server.pid);
    await pause(3000);
    const status = (await (await fetch(`${url}/api/v1/status`)).json()) as { zones: number };
    if (status.zones === size.zones && spentMs(server.pid) - spent < 200) return;
  }
  throw new Error("the server does not come to rest");
}

async function measure(folder: string, program: string, browser: Browser, size: Size) {
  logLine(`${size.zones} zones, ${size.records} records, ${size.endpoints} endpoints`);
  const api = `127.0.0.1:${await freePort()}`;
  const resources = resourcesOf(folder, size);
  const options = { folder, program, resources, api, probe: hostName(0), waitMs: WAIT_MS };
  const server = await startAzimuth(options);
  try {
    await waitForRest(server, `http://${api}`, size);
    const ms: Record<string, number> = {};
    for (const [name, [address, text]] of Object.entries(viewsOf(size))) {
      const times: number[] = [];
      while (times.length < rounds) {
        const opened = await open(browser, `http://${api}/#/${address}`, text);
        times.push(opened.ms);
        await opened.page.close();
      }
      ms[name] = median(times);
      logLine(`${name}: ${times.map(Math.round).join(", ")} ms`);
    }
    const { page } = await open(browser, `http://${api}/#/overview`, "pop7");
    await pause(2000);
    const sizes = await page.evaluate<[string, number][]>(
      "performance.getEntries().map(({ name, transferSize }) => [name, transferSize ?? 0])",
    );
    const kibOf = (isData: boolean) =>
      sizes.reduce(
        (sum, [name, bytes]) => sum + (name.includes("/api/") === isData ? bytes : 0),
        0,
      ) / 1024;
    const openPercent = await cpuPercent(server);
    await page.close();
    // Last, since a server that has just loaded its zones still saves its table and frees memory.
    const restPercent = await cpuPercent(server);
    const figures = { filesKiB: kibOf(false), dataKiB: kibOf(true), restPercent, openPercent };
    return { size, figures: { ...ms, ...figures } as Record<string, number> };
  } finally {
    await server.stop();
  }
}

const executablePath = execFileSync("which", ["chromium"], { encoding: "utf8" }).trim();
const browser = await chromium.launch({ executablePath, args: ["--no-proxy-server"] });
const cases = await inFolder(async (folder) => {
  const program = compileProgram(join(folder, "program"));
  return [
    await inFolder((own) => measure(own, program, browser, SMALL)),
    await inFolder((own) => measure(own, program, browser, { zones, records, endpoints })),
  ];
}).finally(() => browser.close());
process.stdout.write(
  `${tableText({
    title: "The console; views in milliseconds",
    head: ["", "small", "large"],
    rows: Object.keys(cases[0]!.figures).map((name) => [
      name,
      ...cases.map(({ figures }) => round(figures[name]!, 1)),
    ]),
  })}\n`,
);
const command = `node bench/console.ts ${zones} ${records} ${endpoints} ${rounds}`;
storeResults("console", command, { cases });
