// SPDX-License-Identifier: Apache-2.0
/**
 * Writes an imported record set (form.ts) as a row of `pools`, together with the POPs and probes
 * that it needs.
 */
import { WEIGHT_MAX } from "../../base/layout/limits.ts";
import type { Check, ImportedPop, Member, RecordSet } from "./form.ts";
import { chooseFreeId, NOWHERE, omitDefaults, type PutRow, popName, UNPLACED_POP } from "./ids.ts";

/** Returns the id of the pool. `wanted` has the preferred ids. */
export function writePool(put: PutRow, wanted: readonly string[], set: RecordSet): string {
  const { members, minUpRatio } = set;
  const probes = members.map(({ checks = set.checks ?? [] }) => writeProbes(put, checks));
  const haveSameProbes = new Set(probes.map(String)).size === 1;
  const weights = scaleWeights(members.map(({ weight = 1 }) => weight));
  const haveSameWeight = new Set(weights).size === 1;

  const endpoints = new Map<string, object>();
  for (const [i, member] of members.entries()) {
    const { v4, v6, target, host, records, checksUpMin } = member;
    const fields = {
      pop: writePop(put, member.site),
      v4,
      v6,
      target,
      host,
      records,
      weight: haveSameWeight ? undefined : weights[i],
      drain: member.isDown,
      probes: haveSameProbes ? [] : probes[i],
      probesUpMin: checksUpMin === undefined ? undefined : Math.min(checksUpMin, probes[i]!.length),
      probeAddress: probes[i]!.length === 0 ? undefined : member.checkAddress,
    };

    const defaultProbeAddress = v4 !== undefined && v6 !== undefined ? undefined : (v4 ?? v6);
    const defaults = {
      drain: false,
      probes: [],
      probesUpMin: probes[i]!.length,
      probeAddress: defaultProbeAddress,
    };
    endpoints.set(chooseEndpointId(member, i, endpoints), omitDefaults(defaults, fields));
  }

  const fields = {
    probes: haveSameProbes ? probes[0] : [],
    minUpRatio,
    endpoints: Object.fromEntries(endpoints),
  };
  return put("pools", wanted, omitDefaults({ probes: [] }, fields));
}

const ID = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

function chooseEndpointId(
  member: Member,
  index: number,
  taken: ReadonlyMap<string, object>,
): string {
  const { id, v4, v6, host, target } = member;
  if (id !== undefined && ID.test(id) && !taken.has(id)) return id;
  return chooseFreeId(
    id ?? v4 ?? v6 ?? (host ?? target)?.replace(/\.$/, "") ?? `${index + 1}`,
    taken,
  );
}

/**
 * Converts weights to whole numbers up to WEIGHT_MAX, keeping their proportions as far as possible.
 */
export function scaleWeights(weights: readonly number[]): readonly number[] {
  const heaviest = weights.reduce((most, weight) => Math.max(most, weight), 0);
  if (heaviest <= WEIGHT_MAX && weights.every(Number.isInteger)) return weights;
  const ratio = WEIGHT_MAX / heaviest;
  return weights.map((weight) => (weight === 0 ? 0 : Math.max(1, Math.round(weight * ratio))));
}

function writePop(put: PutRow, { name, ...place }: ImportedPop = { name: UNPLACED_POP }): string {
  return put("pops", [popName(name)], { ...NOWHERE, ...omitDefaults({ bias: 0 }, place) });
}

function writeProbes(put: PutRow, checks: readonly Check[]): readonly string[] {
  const writeProbe = (check: Check): string => {
    if (typeof check === "string") return check;
    const { host = "" } = check.probe as { readonly host?: string };
    const wanted = [check.name, `${check.name}-${host}`].map((name) =>
      chooseFreeId(name, new Set()),
    );
    return put("probes", wanted, omitProbeDefaults(check.probe));
  };
  return [...new Set(checks.map(writeProbe))];
}

const PROBE_DEFAULTS = {
  method: "GET",
  path: "/",
  host: "",
  expect: "",
  verify: true,
  intervalMs: 3000,
  retries: 2,
  rise: 3,
  fall: 1,
};
const PORTS: Readonly<Record<string, number>> = { http: 80, https: 443 };

/**
 * Removes the keys that have their default from a row of `probes`. The kinds with verdicts from
 * outside have other defaults, and are left unchanged.
 */
export function omitProbeDefaults(probe: object): object {
  const { kind } = probe as { readonly kind: string };
  if (["file", "push", "command"].includes(kind)) return probe;
  return omitDefaults({ ...PROBE_DEFAULTS, port: PORTS[kind] }, probe);
}
