// SPDX-License-Identifier: Apache-2.0
/** `npm run example:multi-cdn`: each command and each order of its page has the result that the page gives. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { httpRequest, until } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { portInUse, runScript } from "../support/example.ts";

const ROOT = join(import.meta.dirname, "../..");
const PAGE = readFileSync(join(ROOT, "examples/multi-cdn/README.md"), "utf8");
const SERVER = { host: "127.0.0.1", port: 5350 };
const FRA = ["127.0.3.11", "127.0.3.12"];

const run = async ([program, ...args]: readonly string[]): Promise<string> =>
  (await promisify(execFile)(program!, args, { cwd: ROOT }).catch((failure) => failure)).stdout;
const sorted = (text: string): string => text.trim().split("\n").sort().join("\n");

/** Clients move over seconds, so asking more often would only take processor time. */
function slowly(what: string, holds: () => Promise<boolean>): Promise<true> {
  return until(what, async () => (await holds()) || pause(500, false));
}

function trafficBecomes(what: string, holds: (percent: Record<string, number>) => boolean) {
  return slowly(what, async () => {
    const { text } = await httpRequest("http://127.0.0.1:8351/traffic", "POST");
    const parts = [...text.matchAll(/(\w+) (\d+) %/g)];
    return holds(Object.fromEntries(parts.map(([, place, percent]) => [place, Number(percent)])));
  });
}

const asAtFirst = () =>
  trafficBecomes("the CDNs have a tenth", ({ fra, iad, red, blue }) => {
    return Math.abs(fra + iad - 90) <= 4 && fra > iad && iad > 10 && red > 0 && blue > 0;
  });

/** The own machines that German networks get. */
async function germans(): Promise<string> {
  const found = new Set<string>();
  for (let i = 0; i < 40; i += 1) {
    for (const one of await ask(SERVER, "www.example.org.", "A", `85.214.${i}.0/24`))
      found.add(one);
  }
  return [...found.values().filter((address) => /\.\d\d$/.test(address))].sort().join();
}

const germansGet = (...addresses: string[]) =>
  slowly(`Germans get ${addresses}`, async () => (await germans()) === addresses.join());

const RESULTS: Record<string, () => Promise<unknown>> = {
  traffic: asAtFirst,
  "add fra": () => germansGet(...FRA, "127.0.3.13"),
  "remove fra3": () => germansGet(...FRA),
  async "stop inventory"() {
    const config = /`(-c \S+)`/.exec(PAGE)![1]!.split(" ");
    const status = [process.execPath, "bin/azimuth.mjs", "status", ...config];
    await slowly("status warns", async () => /inventory/.test(await run(status)));
    assert.equal(await germans(), FRA.join());
  },
  "stop red": () =>
    trafficBecomes("red is out", ({ red, blue }) => red === 0 && Math.abs(blue - 10) <= 4),
  "stop own": () => trafficBecomes("blue has all", ({ blue }) => blue === 100),
  "start all": asAtFirst,
  "crowd DE 5": () => trafficBecomes("the CDNs take the rest", ({ red, blue }) => red + blue > 20),
};

test("the example with two CDNs does what its page says", {
  skip: await portInUse([5350, 5351, 8350, 8351]),
}, async (t) => {
  const { child, said, ended } = runScript(/^npm run (\S+)$/m.exec(PAGE)![1]!);
  t.after(() => child.kill("SIGKILL"));
  await until("it says what to try", () => said().includes("Ctrl-C stops everything."));
  await asAtFirst();

  const commands = [...PAGE.matchAll(/^\$ (.*)\n([^$`]*)/gm)];
  assert.equal(commands.length, 5);
  for (const [, line, output] of commands) {
    await t.test(line!, async (own) => {
      const words = line!.split(" ");
      if ((await run(["which", words[0]!])) === "") return own.skip(`${words[0]} is not installed`);
      assert.equal(sorted(await run(words)), sorted(output!));
    });
  }

  const orders = [...PAGE.matchAll(/^\| `(.*?)` \|/gm)].map(([, order]) => order!);
  assert.deepEqual(orders, [...Object.keys(RESULTS), "quit"]);
  for (const order of orders) {
    child.stdin.write(`${order}\n`);
    await t.test(order, RESULTS[order] ?? (async () => assert.equal(await ended, 0)));
  }
  assert.doesNotMatch(said(), /azimuth\.yaml:\d+/);
  assert.match(said(), /^fra \d+ %, iad \d+ %, red \d+ %, blue \d+ %$/m);
  assert.match(said(), /^the inventory lists fra3 at 127\.0\.3\.13$/m);
});
