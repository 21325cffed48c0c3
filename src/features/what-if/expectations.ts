// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth test`: checks the expectations that are stored beside a configuration, so that a change
 * that breaks one is noticed before it is in force.
 *
 *   load: 8000
 *   survive: pop
 *   expect:
 *     - { name: www.example.org, client: EU/DE, from: [fra] }
 *     - { name: www.example.org, client: 198.51.100.7, down: [fra], from: [lhr, ams] }
 *     - { name: www.example.org, client: site/iad, from: [iad] }
 */

import { resolve } from "node:path";
import * as z from "zod";
import { isHidden } from "../../base/common/alias-id.ts";
import { hasError } from "../../base/common/faults.ts";
import { stripProvider } from "../../base/common/provider-region.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { typeNumber, typeText } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { lookupWarnings } from "../../reconciler/desired/stored-lookups.ts";
import { type AskedName, findSteered } from "../../reconciler/what-if/asked-names.ts";
import { fullness, loadsOf, type Mix, mixOf } from "../../reconciler/what-if/fullness.ts";
import { createSampler, type SampleClient } from "../../reconciler/what-if/samples.ts";
import { asksSite, type Trial, tryConfig } from "../../reconciler/what-if/trial.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { type Distrust, findCheckoutBounds } from "../../state/config/bounds.ts";
import { isAtOrBelow, refuseFile } from "../../state/config/file-bounds.ts";
import { readConfig } from "../../state/config/read-text.ts";
import { parseYaml } from "../../state/config/yaml.ts";
import { keyHigh, parseAddress, parsePrefix, v4Octets } from "../../steering/geo/prefix.ts";
import { reachOf } from "../../steering/resource/chain.ts";
import { resourceOf } from "../../steering/resource/changes.ts";
import { momentField, nameField, recordTypeField } from "../../steering/resource/fields.ts";
import { check } from "../../steering/resource/issues.ts";
import { parseMoment } from "../../steering/resource/moment.ts";
import { resourceName } from "../../steering/resource/schema/schema-load.ts";
import { suggestionText } from "../../steering/resource/suggest.ts";
import type { SteeredName } from "../../steering/resource/types.ts";
import { writtenId } from "../../steering/rules/endpoints.ts";

/** One expectation; `why` is null if it holds. */
export interface TestResult {
  readonly what: string;
  readonly why: string | null;
}

export interface TestReport {
  /** What is not known here. */
  readonly warnings?: readonly string[];
  readonly file: string;
  readonly results: readonly TestResult[];
}

const words = z.union([z.string().transform((one) => [one]), z.array(z.string())]);

const expectation = z.strictObject({
  name: nameField("Steered name."),
  type: recordTypeField.transform((text) => typeText(typeNumber(text))).optional(),
  client: z.string(),
  down: words.default([]),
  at: momentField("Time, for schedules.").optional(),
  from: words,
});

const fileShape = z
  .strictObject({
    load: z.number().positive().optional(),
    resources: z.record(resourceName, z.number().positive()).optional(),
    survive: z.enum(["pop", "endpoint"]).optional(),
    expect: z.array(expectation).default([]),
  })
  .refine(({ load, resources }) => load !== undefined || resources === undefined, {
    path: ["resources"],
    error: "it can be used only together with `load`",
  });

type Expectation = z.infer<typeof expectation>;

/** Clients that show how the load is shared. */
const SAMPLES = 5000;

export async function testConfig(
  config: string,
  file: string,
  distrust?: Distrust,
): Promise<TestReport | Refusal> {
  // The operator may name a file anywhere, but one in a checkout must not be a link that leads out of it.
  const bounds = findCheckoutBounds(config, distrust);
  const refusal = bounds && isAtOrBelow(bounds.folder, resolve(file)) && refuseFile(bounds, file);
  if (refusal) return { error: `${file}: ${refusal}` };

  const read = readFile(file);
  if ("error" in read) return read;
  const { trial, faults } = tryConfig(config, undefined, { distrust });
  if (trial === null) return { error: `${config} has errors`, faults };
  try {
    const results: TestResult[] = [];
    for (const one of read.expect) results.push(await judge(trial, one));
    trial.setMoment(Date.now());
    const { survive: what, load = null } = read;
    if (what !== undefined)
      results.push(...(await survive(trial, what, load, mixOf(load, read.resources))));
    return { file, results, ...lookupWarnings(faults) };
  } finally {
    await trial.close();
  }
}

function readFile(file: string): z.infer<typeof fileShape> | Refusal {
  let octets: Uint8Array;
  try {
    octets = readConfig(resolve(file));
  } catch (error) {
    return { error: `${file}: ${reasonOf(error)}` };
  }
  const { value, faults, placeOf } = parseYaml(file, octets);
  if (hasError(faults)) return { error: `${file} has errors`, faults };
  const checked = check(fileShape, value ?? {}, [], placeOf);
  if (checked.value === null) return { error: `${file} has errors`, faults: checked.faults };
  const { expect, survive } = checked.value;
  // A file that was cut off must not pass.
  if (expect.length > 0 || survive !== undefined) return checked.value;
  return { error: `${file} has no tests: it needs expect or survive` };
}

async function judge(trial: Trial, one: Expectation): Promise<TestResult> {
  const { name, client, down, from, type, at } = one;
  const while_ =
    down.length === 0 ? "" : ` while ${down.join(", ")} ${down.length > 1 ? "are" : "is"} down`;
  const when = at === undefined ? "" : ` at ${at}`;
  const what = `${name} for ${client}${when}${while_}: from ${from.join(" or ")}`;
  const fail = (why: string): TestResult => ({ what, why });
  const owner = nameToText(nameFromText(name)!).toLowerCase();
  const rows = trial.names.filter((row) => type === undefined || row.types.includes(type));
  const steered = findSteered(rows, owner);
  // A name under a wildcard may have records of its own.
  if (steered === undefined || trial.select(steered, null, type) === null)
    return fail("the name is not steered");
  const site = SITE_CLIENT.exec(client);
  if (site !== null && !asksSite(trial, steered)) {
    return fail(`policy ${steered.policy} does not have the setting \`client: site\``);
  }
  const addresses = site === null ? addressesOf(trial, steered, client) : [null];
  if (addresses.length === 0) {
    const meant = meantRegion(client, trial.networks(steered.policy)?.regions ?? []);
    return fail(`${client} is not an address, network or region of its map${meant}`);
  }
  for (const word of [...down, ...from]) {
    const refusal = trial.refuse(word);
    if (refusal !== null) return fail(refusal);
  }
  const lost = trial.setMoment(at === undefined ? Date.now() : parseMoment(at)!, site?.[1]);
  if (lost !== null) return fail(lost);
  const refused = await trial.setScene(down);
  if (refused !== null) return fail(refused.refusal);
  const index = trial.compiled.core.endpoints;
  const wrong = new Set<string>();
  for (const address of addresses) {
    const endpoints = trial.select(steered, address, type)?.endpoints ?? [];
    if (endpoints.length === 0) return fail("no endpoint is in the answer");
    for (const id of endpoints) {
      const one = index.endpoints[index.at.get(id)!]!;
      const { pool, pop } = one;
      const names = [id, writtenId(one), pool, pop.id, `pool:${pool}`, `pop:${pop.id}`];
      if (!names.some((word) => from.includes(word))) wrong.add(id);
    }
  }
  const some = addresses.length > 1 ? "some answers have" : "the answer has";
  return wrong.size === 0 ? { what, why: null } : fail(`${some} ${[...wrong].sort().join(", ")}`);
}

/** A resolver without client subnet that asks this server, or one at another place. */
const SITE_CLIENT = /^site(?:\/(.+))?$/;

/** Clients of a network or region that are asked about. */
const CLIENTS_MAX = 64;

/** An address; or clients from all over a network, or a region such as EU/DE. */
function addressesOf(trial: Trial, { policy }: SteeredName, client: string): readonly Uint8Array[] {
  const address = parseAddress(client);
  if (address !== null) return [address.octets];
  const prefix = parsePrefix(client);
  if (typeof prefix !== "string") {
    if (prefix.family === 6 || prefix.length > 24) return [prefix.octets];
    return spread([[keyHigh(prefix.octets), 2 ** (32 - prefix.length)]]);
  }
  const networks = trial.networks(policy);
  if (networks === null) return [];
  // Ids of networks may differ in case alone.
  const exact = networks.regions.indexOf(client);
  const lower = client.toLowerCase();
  const region =
    exact >= 0 ? exact : networks.regions.findIndex((one) => one.toLowerCase() === lower);
  // There a country stands for its states too.
  const { policies, maps } = trial.compiled.core.desired;
  const isRouted = resourceOf(maps, resourceOf(policies, policy)?.map ?? "")?.isRouted;
  const isMeant = networks.regions.map(
    (one, i) =>
      i === region ||
      stripProvider(one) === networks.regions[region] ||
      (isRouted && one.toLowerCase().startsWith(`${lower}/`)),
  );
  const own: [number, number][] = [];
  networks.leaves.forEach((leaf, i) => {
    const size = 2 ** (32 - ((leaf >>> 16) & 0xff));
    if (isMeant[leaf & 0xffff]) own.push([networks.starts[i]!, size]);
  });
  return own.length === 0 ? [] : spread(own);
}

/** A country without its continent, or an id with a slip of typing; codes are too short for slips. */
function meantRegion(client: string, regions: readonly string[]): string {
  const end = `/${client.toLowerCase()}`;
  const whole = regions.find((region) => region.toLowerCase().endsWith(end));
  if (whole !== undefined) return `; did you mean ${whole}?`;
  const ids = regions.filter((region) => /^(?:net|asn)\//.test(region));
  return suggestionText(client, ids);
}

/** Addresses in even steps through networks, given by start and size. */
function spread(networks: readonly (readonly [number, number])[]): readonly Uint8Array[] {
  const total = networks.reduce((sum, [, size]) => sum + size, 0);
  const step = total / CLIENTS_MAX;
  const addresses: Uint8Array[] = [];
  let passed = 0;
  for (const [start, size] of networks) {
    while ((addresses.length + 0.5) * step < passed + size) {
      const at = Math.floor((addresses.length + 0.5) * step - passed);
      addresses.push(v4Octets(start + at));
    }
    passed += size;
  }
  return addresses;
}

/** Takes out one POP or endpoint after the other: all clients are served, and no other one is overloaded. */
async function survive(
  trial: Trial,
  what: "pop" | "endpoint",
  load: number | null,
  mix: Mix,
): Promise<TestResult[]> {
  const index = trial.compiled.core.endpoints;
  const inUse = index.endpoints
    .filter(({ id }) => !isHidden(id))
    .filter(({ endpoint, parent }) => endpoint.weight > 0 && parent === undefined);
  const subjects =
    what === "pop" ? inUse.map(({ pop }) => `pop:${pop.id}`) : inUse.map(({ id }) => id);
  const policies = Map.groupBy(trial.names, ({ policy }) => policy);
  const names = [...policies.values()].map((all): AskedName => {
    const name = all[0]!;
    const alike = all.filter(({ types }) => types.join() === name.types.join());
    return trial.isByName(name.policy) ? { ...name, among: alike.map(({ owner }) => owner) } : name;
  });
  const sample = createSampler(SAMPLES);
  const asking = names.map((name) => {
    return { name, clients: sample([trial.networks(name.policy)!]) };
  });
  const broken = await trial.setScene([]);
  if (broken !== null) return [{ what: `without each ${what}`, why: broken.refusal }];
  const usual = load === null ? undefined : loadsOf(trial, asking, load);
  const policiesById = new Map(trial.compiled.core.desired.policies.map((one) => [one.id, one]));
  /** A second name, which has no answer while only the POP of the first one works. */
  const isSecond = ({ policy }: SteeredName): boolean =>
    [...reachOf(policiesById.get(policy)!, policiesById).policies].some(({ skip = 0 }) => skip > 0);
  /** Types that somebody gets an answer for while all is well. */
  const given = asking.map(({ name, clients }) => {
    const first = clients.filter(({ part }) => part > 0).slice(0, 1);
    const types = isSecond(name) ? [] : name.types;
    return types.filter((type) => !isLost(trial, name, first, type));
  });
  const judgeWithout = async (subject: string): Promise<TestResult> => {
    const full = load === null ? "" : " and no POP is too full";
    const what = `without ${subject.replace(/^pop:/, "")} everybody is served${full}`;
    const refused = await trial.setScene([subject], usual, mix);
    if (refused !== null) return { what, why: refused.refusal };
    const lost = asking.flatMap(({ name, clients }, i) =>
      given[i]!.flatMap((type) =>
        isLost(trial, name, clients, type) ? [`${name.owner} ${type}`] : [],
      ),
    );
    if (lost.length > 0) return { what, why: `${lost.join(", ")}: no healthy endpoint is left` };
    const over = [
      ...(load === null ? [] : fullness(trial, loadsOf(trial, asking, load), mix)),
    ].flatMap(([pop, part]) => (part > 1.005 ? [`${pop} at ${Math.round(100 * part)} %`] : []));
    return { what, why: over.length === 0 ? null : over.join(", ") };
  };
  const results: TestResult[] = [];
  for (const subject of new Set(subjects)) results.push(await judgeWithout(subject));
  return results;
}

/** Whether some of these clients get no endpoint that works. */
function isLost(
  trial: Trial,
  name: SteeredName,
  clients: readonly SampleClient[],
  type: string,
): boolean {
  return clients.some(({ address, part }) => {
    const selection = trial.select(name, address, type);
    return (
      part > 0 && (selection === null || selection.endpoints.length === 0 || selection.allDown)
    );
  });
}
