// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { zonesFromRuns, zonesToRuns } from "../../../../../src/reconciler/reload/zone-runs.ts";
import { loadEdit } from "../../../../../src/state/config/edit.ts";
import { loadConfig, loadConfigText } from "../../../../../src/state/config/load.ts";
import { DEFAULT_SIGNING } from "../../../../../src/steering/resource/signing.ts";
import { decodeApiZoneSettings } from "../../../../../src/steering/resource/zone-settings.ts";
import { createFolder } from "../../../../support/control.ts";
import { expectMarked, FILE, loadText, OPTIONS } from "../../../../support/marked-config.ts";

const idOf = ({ dnssec }: { readonly dnssec?: { readonly id: string } | "off" }) =>
  typeof dnssec === "object" ? dnssec.id : dnssec;

test("dnssec is on, off or a policy, and zones without it take the default", () => {
  const { state } = loadText(`
signing: { careful: {} }
remotes: { ns: { addresses: [192.0.2.53] } }
zoneDefaults: { dnssec: careful }
zones:
  a.test: { file: a, dnssec: on }
  b.test: { file: b, dnssec: true }
  c.test: { file: c, dnssec: off }
  d.test: { file: d, dnssec: false }
  e.test: { file: e }
  f.test: { primaries: [ns] }
  g.test: { forward: [192.0.2.53] }
  h.test: { primaries: [ns], catalog: { groups: { plain: { dnssec: off }, other: {} } } }
`).value!;
  const ids = state.zones.map(idOf);
  assert.deepEqual(ids, ["on", "on", "off", "off", "careful", "careful", undefined, undefined]);
  const { members, groups } = state.zones.at(-1)!.transfer.catalog!;
  const templates = [members, ...groups.map(({ template }) => template)];
  assert.deepEqual(templates.map(idOf), ["careful", "off", "careful"]);
  assert.deepEqual(state.signing, [{ ...DEFAULT_SIGNING, id: "careful" }]);

  const ofApi = [undefined, "on", false].map((dnssec) => decodeApiZoneSettings({ dnssec }, state));
  assert.deepEqual(ofApi.map(idOf), ["careful", "on", "off"]);
  const [wrong] = decodeApiZoneSettings({ dnssec: "carful" }, state).errors;
  assert.match(`${wrong?.field}: ${wrong?.detail}`, /^dnssec: .*did you mean careful/);
});

test("days may have fractions, and the renewal follows the validity", () => {
  const { state } = loadText(`
signing:
  a: { algorithm: ed25519, denial: nsec3, validityDays: 7, zskDays: 0.5, parents: ["::1"] }
  b: { validityDays: ${30 / 86_400}, renewDays: ${5 / 86_400}, dnskeyTtlSecs: 1 }
zones: {}
`).value!;
  const [a, b] = state.signing!;
  const own = { id: "a", algorithm: 15, denial: "nsec3", parents: ["[::1]:53"] };
  const times = { validitySecs: 604_800, renewSecs: 172_800, zskSecs: 43_200 };
  assert.deepEqual(a, { ...DEFAULT_SIGNING, ...own, ...times });
  assert.deepEqual([b!.validitySecs, b!.renewSecs], [30, 5]);
});

test("unknown policies and inconsistent times are reported at their position", () => {
  expectMarked(`
signing:
  late: { validityDays: 3, renewDays: <CONFIG_VALUE>3 }
  short: { validityDays: <DNSSEC_TIMES>0.05, zskDays: <DNSSEC_TIMES>0.05 }
  broken: { algorithm: <CONFIG_VALUE>rsasha1 }
  <CONFIG_VALUE>on: {}
zoneDefaults: { dnssec: <CONFIG_REFERENCE>yes }
zones:
  a.test: { file: a, dnssec: <CONFIG_REFERENCE>lat }
  b.test: { file: b, dnssec: broken }
  c.test: { forward: [192.0.2.53], <CONFIG_KEYS_EXCLUSIVE>dnssec: on }
`);
});

test("zones of folders are signed by the default, also when they are kept in runs", (t) => {
  const { folder, write } = createFolder(t);
  for (const name of ["a.test", "b.test"]) write(`z/${name}`, "");
  write("azimuth.yaml", "zoneFolders: [z]\nzoneDefaults: { dnssec: on }\n");
  const { zones } = loadConfig(join(folder, "azimuth.yaml"), OPTIONS).value!.state;
  assert.deepEqual(zones.map(idOf), ["on", "on"]);
  assert.equal(zonesToRuns(zones).length, 1);
  assert.deepEqual(zonesFromRuns(zonesToRuns(zones)), zones);
});

test("an edit of one row finds the policies", () => {
  const textOf = (dnssec: string) =>
    Buffer.from(`signing:\n  own: {}\nzones:\n  a.test: { file: a, dnssec: ${dnssec} }\n`);
  const options = { ...OPTIONS, served: true };
  const octets = textOf("on");
  const { value, faults } = loadConfigText(FILE, octets, options);
  const edited = loadEdit(FILE, { octets, value: value!, faults }, textOf("own"), [], options);
  assert.deepEqual(edited?.value.state.zones.map(idOf), ["own"]);
});
