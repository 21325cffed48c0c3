// SPDX-License-Identifier: Apache-2.0
/** Which roles imported keys get, and what is refused, with zones that dnssec-signzone has signed. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { Type } from "../../../src/dns/protocol/iana.ts";
import { rdatasFromText } from "../../../src/dns/protocol/rdata-text.ts";
import { serialAdd, serialNewer } from "../../../src/dns/zone/serial.ts";
import {
  chooseSerialOffset,
  type Destination,
  planImport,
} from "../../../src/features/dnssec/import/plan.ts";
import { planNextRollover } from "../../../src/serving/sign/key-rollovers.ts";
import { DEFAULT_SIGNING } from "../../../src/steering/resource/signing.ts";
import { createSite, zoneText } from "../../support/daemon.ts";
import { findDaemon } from "../../support/peers/peers.ts";

const skip = findDaemon("dnssec-signzone") === null && "needs the tools of BIND";
const APEX = "old.test.";
const KSK = ["-f", "KSK"];

function signerOf(t: TestContext) {
  const site = createSite(t, {});
  const tool = (name: string, ...args: string[]) =>
    execFileSync(`dnssec-${name}`, args, {
      cwd: site.folder,
      encoding: "utf8",
      stdio: "pipe",
    }).trim();
  const read = (name: string) => readFileSync(site.path(name), "utf8");
  return {
    key: (...args: string[]) => tool("keygen", "-a", "13", ...args, APEX),
    ds: (key: string) => tool("dsfromkey", "-2", key).split(" DS ")[1]!,
    privateOf: (key: string) => read(`${key}.private`),
    /** `options` end with the keys that sign. */
    sign(published: readonly string[], options: readonly string[], ...lines: string[]) {
      site.write("zone", zoneText(7, ...published.map((key) => read(`${key}.key`)), ...lines));
      const at = options.findIndex((one) => one.startsWith("K"));
      tool(
        "signzone",
        "-P",
        "-O",
        "full",
        "-o",
        APEX,
        ...options.slice(0, at),
        "zone",
        ...options.slice(at),
      );
      return read("zone.signed").split("\n");
    },
  };
}

function destination(ds: readonly string[] = [], dnssec: unknown = DEFAULT_SIGNING) {
  const sets = [{ rdatas: rdatasFromText(Type.DS, ds)!, ttlSecs: 60 }];
  const parents = { ask: async () => ({ sets, trouble: "" }) };
  const now = Math.floor(Date.now() / 1000);
  return { apex: APEX, zone: { dnssec }, servedSerial: 7, parents, now } as Destination;
}

async function rolesOf(
  records: string[],
  privateKeys: string[],
  keys: string[],
  to = destination(),
) {
  const plan = await planImport({ records, privateKeys }, to);
  if (typeof plan === "string") assert.fail(plan);
  assert.equal(planNextRollover(plan.state), null);
  assert.equal(plan.state.keys.filter(({ isPublished }) => isPublished).length, keys.length);
  return keys.map((name) => {
    const key = plan.state.keys.find(({ tag }) => tag === Number(name.slice(-5)))!;
    const flags = ["signsKeys", "signsZone", "isForParent", "isPublicOnly"] as const;
    return [key.role, ...flags.filter((flag) => key[flag])].join(" ");
  });
}

test("retired and standby keys stay published, and sign nothing", { skip }, async (t) => {
  const { key, sign, privateOf, ds } = signerOf(t);
  const keys = [key(...KSK), key(), key(...KSK), key()];
  const records = sign(keys, ["-x", keys[0]!, keys[1]!]);
  assert.deepEqual(
    await rolesOf(records, keys.slice(0, 3).map(privateOf), keys, destination([ds(keys[0]!)])),
    ["ksk signsKeys isForParent", "zsk signsZone", "ksk", "zsk isPublicOnly"],
  );
});

test("a single key becomes a CSK whatever its flags, but a ZSK that also signs the keys does not", {
  skip,
}, async (t) => {
  const { key, sign, privateOf } = signerOf(t);
  const [ksk, zsk] = [key(...KSK), key()];
  for (const one of [ksk, zsk]) {
    const roles = await rolesOf(sign([one], ["-z", one]), [privateOf(one)], [one]);
    assert.deepEqual(roles, ["csk signsKeys signsZone isForParent"]);
  }
  const both = [ksk, zsk];
  assert.deepEqual(await rolesOf(sign(both, both), both.map(privateOf), both), [
    "ksk signsKeys isForParent",
    "zsk signsKeys signsZone",
  ]);
});

test("with two KSKs, the CDS lists the keys of the former CDS, or else those of the DS", {
  skip,
}, async (t) => {
  const { key, sign, privateOf, ds } = signerOf(t);
  const keys = [key(...KSK), key(...KSK), key()];
  const named = async (...lines: string[]) => {
    const records = sign(keys, ["-x", ...keys], ...lines);
    const roles = await rolesOf(records, keys.map(privateOf), keys, destination([ds(keys[0]!)]));
    return roles.map((one) => one.includes("isForParent"));
  };
  assert.deepEqual(await named(), [true, false, false]);
  assert.deepEqual(await named(`@ CDS ${ds(keys[1]!)}`), [false, true, false]);
});

test("an import that would break the zone or start a rollover is refused with its cause", {
  skip,
}, async (t) => {
  const { key, sign, privateOf, ds } = signerOf(t);
  const [keys, other] = [[key(...KSK), key()], key(...KSK)];
  const good = { records: sign(keys, keys), privateKeys: keys.map(privateOf) };
  const refuses = async (cause: RegExp, change: object, to = destination()) =>
    assert.match(`${await planImport({ ...good, ...change }, to)}`, cause);
  await refuses(/is missing: \d+ \(ZSK\)/, { privateKeys: [privateOf(keys[0]!)] });
  await refuses(/privateKeys.0: it belongs to no DNSKEY/, { privateKeys: [privateOf(other)] });
  await refuses(/no DS at the parent matches/, {}, destination([ds(other)]));
  await refuses(/dnssec: off/, {}, destination([], "off"));
  await refuses(
    /a rollover to 15 would begin/,
    {},
    destination([], { ...DEFAULT_SIGNING, algorithm: 15 }),
  );
  await refuses(/not signed there/, { records: [zoneText(1)] });
  await refuses(/SOA record has no valid/, {
    records: good.records.map((line) => line.replace(" 7 7200", " 8 7200")),
  });
  await refuses(/asks the parent to remove/, { records: sign(keys, keys, "@ CDS 0 0 0 00") });
  await refuses(/^records: line 1 is not valid[^=]*$/, { records: [privateOf(other)] });
});

test("the serial exceeds that of the former signer, whatever the source's serial is", () => {
  const serials = [0, 1, 1_800_000_000, 2_026_122_601, 2 ** 31, 2 ** 32 - 1];
  for (const former of serials) {
    for (const source of serials) {
      const isAbove = (offset: number) => serialNewer(serialAdd(source, offset), former);
      assert.ok(isAbove(chooseSerialOffset(former, source)!), `${former} ${source}`);
      const guess = chooseSerialOffset(former, null);
      if (guess !== null && source <= 2_026_122_601)
        assert.ok(isAbove(guess), `${former} ${source}`);
    }
  }
});
