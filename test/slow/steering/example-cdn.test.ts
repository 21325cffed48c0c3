// SPDX-License-Identifier: Apache-2.0
/** `npm run example:cdn` as a reader meets it: what examples/cdn/README.md promises is what happens. */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { httpRequest, until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { portInUse, runScript } from "../../support/example.ts";
import { longTest } from "../../support/long.ts";

const SERVER = { host: "127.0.0.1", port: 5310 };
const PORTS = [5310, 8310, 8311];

const machines = (start: string): string[] => [1, 2, 3].map((n) => `${start}${n}`);
const FRA = machines("192.0.2.1");
const LHR = machines("192.0.2.2");
const WAW = machines("192.0.2.3");
const IAD = machines("198.51.100.1");
const BACKUP = ["203.0.113.250"];

/** What thirty client networks get: of one country, so that only the picker tells them apart. */
async function answersOf(start: string, name = "www.example.org."): Promise<string[]> {
  const found = new Set<string>();
  for (let i = 0; i < 30; i += 1) {
    for (const address of await ask(SERVER, name, "A", `${start}.${i}.0/24`)) found.add(address);
  }
  return [...found].sort();
}

const germans = (name?: string) => answersOf("85.214", name);
const americans = () => answersOf("8.8");

async function order(text: string): Promise<void> {
  const { status } = await httpRequest(`http://127.0.0.1:8311/${text}`, "POST");
  assert.equal(status, 200);
}

/** Probes do not all turn in the same moment, so other answers may be seen on the way. */
function become(expected: readonly string[], answers: () => Promise<string[]>): Promise<true> {
  return until(`the answers are ${expected.join(", ")}`, async () =>
    isDeepStrictEqual(await answers(), expected),
  );
}

longTest(
  "the CDN example survives the failures that its README describes",
  {
    skip: await portInUse(PORTS),
  },
  async (t) => {
    const { child, said, ended } = runScript("example:cdn");
    t.after(() => child.kill("SIGKILL"));
    await until("it says what to try", () => said().includes("Ctrl-C stops everything."));

    await t.test("the machines of the nearest POP share the clients", async () => {
      // A saved table of an earlier run may be in force for a moment.
      await become(FRA, germans);
      await become(FRA, () => germans("video.example.org."));
      await become(IAD, americans);
      const [british] = await ask(SERVER, "www.example.org.", "AAAA", "81.2.69.0/24");
      assert.match(british!, /^2001:db8:2:/);
      const [staff] = await ask(SERVER, "www.example.org.", "A", "10.20.1.0/24");
      assert.ok(WAW.includes(staff!), staff);
    });

    await t.test("clients of a failed machine move to the other machines of its POP", async () => {
      await order("stop/fra1");
      await become(FRA.slice(1), germans);
      const { text } = await httpRequest("http://127.0.0.1:8311/");
      assert.match(text, /^fra {5}fra1 down, fra2 up, fra3 up$/m);
    });

    await t.test("clients of a failed POP move to the next POP", async () => {
      await order("stop/fra");
      await become(LHR, germans);
    });

    await t.test("clients of a failed continent move to the nearest healthy POP", async () => {
      await order("stop/EU");
      await become(IAD, germans);
    });

    await t.test("the backup answers only for a service whose endpoints are all down", async () => {
      await order("stop/www");
      await become(BACKUP, americans);
      await become(IAD, () => answersOf("8.8", "video.example.org."));
    });

    await t.test("clients return to machines that recover", async () => {
      await order("start/all");
      await until("fra answers", async () => (await germans()).some((one) => FRA.includes(one)));
    });

    child.kill("SIGINT");
    assert.equal(await ended, 0);
  },
);
