// SPDX-License-Identifier: Apache-2.0
/** A server that signs, and a client that believes only what it can validate. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import {
  createSite,
  type Sections,
  type Site,
  startTestDaemon,
  until,
  zoneText,
} from "../daemon.ts";
import { runVerb } from "../verbs.ts";
import { verifiedZone } from "./signed-site.ts";
import { askSigned, keysOf, validate } from "./validate.ts";

const QUICK = { parentCheckSecs: 1, marginSecs: 0, dnskeyTtlSecs: 1 };

/** With the signing policies `own` and `hashed`, and `often`, which renews every two seconds. */
function sectionsOf(more: Sections): Sections {
  const often = { ...QUICK, validityDays: 600 / 86_400, renewDays: 2 / 86_400 };
  const signing = { own: QUICK, hashed: { ...QUICK, denial: "nsec3" }, often };
  return { signing, zoneDefaults: { allowTransfer: ["127.0.0.1"] }, ...more };
}

/** A zone file whose TTLs are one second, so that keys take their steps quickly. */
export const quickZone = (serial: number, ...lines: readonly string[]): string =>
  zoneText(serial, ...lines)
    .replace("$TTL 300", "$TTL 1")
    .replace(" 1209600 300\n", " 604800 1\n");

export type SigningServer = Awaited<ReturnType<typeof startSigning>>;

/**
 * Starts a signing server, with helpers to query it, validate answers, run commands and restart.
 */
export async function startSigning(
  t: TestContext,
  sections: Sections,
  files: Readonly<Record<string, string>>,
) {
  const site: Site = createSite(t, sectionsOf(sections));
  for (const [name, text] of Object.entries(files)) site.write(name, text);
  const own = {
    site,
    server: await startTestDaemon(site),
    configure: (more: Sections) => site.configure(sectionsOf(more)),
    ask: (name: string, type: string) => askSigned(own.server.v4, name, type),
    keys: (apex: string) => keysOf(own.server.v4, apex),
    serial: async (apex: string): Promise<number> =>
      (await own.ask(apex, "SOA")).answers[0].data.serial,
    verified: (apex: string) => verifiedZone(site, own.server.v4, apex),
    /** The data of an answer that validates. */
    async secure(apex: string, name = apex, type = "SOA") {
      const reply = await own.ask(name, type);
      assert.equal(validate(reply, await own.keys(apex)), null, `${name} ${type}`);
      return reply.answers.filter((one) => one.type === type).map(({ data }) => data);
    },
    serves: (apex: string, name: string, address: string) =>
      until(`${name} is ${address}, and secure`, async () => {
        assert.deepEqual(await own.secure(apex, name, "A"), [address]);
        return true;
      }),
    status: async (apex: string) => (await own.server.api(`/api/v1/zones/${apex}/dnssec`)).body,
    reaches: (apex: string, phase: string) =>
      until(`${apex} is ${phase}`, async () => {
        assert.equal((await own.status(apex)).phase, phase);
        return true;
      }),
    /** Runs a command that has to succeed, and gives its output. */
    async run(line: string): Promise<string> {
      const { code, out, err } = await runVerb(site, ...line.split(" "));
      assert.equal(code, 0, `${line}: ${out}${err}`);
      return out + err;
    },
    async restart(meanwhile: () => unknown = () => {}) {
      await own.server.stop();
      await meanwhile();
      own.server = await startTestDaemon(site);
    },
  };
  return own;
}
