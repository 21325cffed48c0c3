// SPDX-License-Identifier: Apache-2.0
/** A configuration with sources, and their targets, for tests of discovery. */
import { stringify } from "yaml";
import { loadConfigText } from "../../../src/state/config/load.ts";
import type { FindLookup, Found, Target } from "../../../src/steering/discovery/types.ts";
import type { PlainState } from "../../../src/steering/resource/types.ts";

/** `www.example.org` answers with all endpoints of the pool `own`, which the source `eu` fills. */
export const SECTIONS = {
  pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
  sources: { eu: { file: "eu.json", pop: "fra" } },
  pools: { own: { discover: "eu" } },
  maps: { world: { default: "EU" } },
  policies: { www: { pool: "own", order: "weight", picker: "all", answers: 8 } },
  zones: { "example.org": { file: "example.org.zone", steer: { www: "www" } } },
};

/** The file of a source. */
export function targetsText(addresses: readonly string[], labels: object = {}): string {
  return JSON.stringify([{ targets: addresses, labels }]);
}

/** 192.0.2.`from` and the following ones. */
export function addresses(count: number, from = 1): string[] {
  return Array.from({ length: count }, (_, i) => `192.0.2.${from + i}`);
}

export function load(sections: object): ReturnType<typeof loadConfigText> {
  const text = stringify({ ...SECTIONS, ...sections });
  return loadConfigText("/etc/azimuth.yaml", Buffer.from(text), { defaultCountryFile: "" });
}

export function stateOf(sections: object = {}): PlainState {
  const { value, faults } = load(sections);
  if (value === null) throw new Error(faults.map(({ detail }) => detail).join("\n"));
  return value.state;
}

/** Targets with the ids `t<n>`, each with an address of its own. */
export function targets(count: number, from = 1): Target[] {
  return Array.from({ length: count }, (_, i) => from + i).map((n) => {
    return { id: `t${n}`, v4: `198.18.${n >> 8}.${n & 255}` };
  });
}

export const listOf = (all: readonly Target[]): Found => ({
  targets: new Map(all.map((one) => [one.id, one])),
});

/** By the id of a source, or by host name. */
export function finder(founds: Readonly<Record<string, Found>>): FindLookup {
  return (lookup) =>
    founds[lookup.kind === "host" ? lookup.name : lookup.key.split(" ")[0]!] ?? null;
}
