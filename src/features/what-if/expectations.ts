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
import { pickLookupWarnings } from "../../reconciler/desired/stored-lookups.ts";
import { type AskedName, findSteered } from "../../reconciler/what-if/asked-names.ts";
import {
  computeEndpointLoads,
  computePopFullness,
  computeResourceMix,
  type Mix,
} from "../../reconciler/what-if/fullness.ts";
import { createSampler, type SampleClient } from "../../reconciler/what-if/samples.ts";
import { type Trial, tryConfig, usesServerLocation } from "../../reconciler/what-if/trial.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { type Distrust, findCheckoutBounds } from "../../state/config/bounds.ts";
import { isAtOrBelow, refuseFile } from "../../state/config/file-bounds.ts";
import { readConfig } from "../../state/config/read-text.ts";
import { parseYaml } from "../../state/config/yaml.ts";
import { keyHigh, parseAddress, parsePrefix, v4Octets } from "../../steering/geo/prefix.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { momentField, nameField, recordTypeField } from "../../steering/resource/fields.ts";
import { checkWithSchema } from "../../steering/resource/issues.ts";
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
  /** Warnings about what cannot be known without a server, such as the results of lookups. */
  readonly warnings?: readonly string[];
  readonly file: string;
  readonly results: readonly TestResult[];
}

/** A single word, or a list of words. */
const words = z.union([z.string().transform((word) => [word]), z.array(z.string())]);

const expectation = z.strictObject({
  name: nameField("Steered name."),
  type: recordTypeField.transform((text) => typeText(typeNumber(text))).optional(),
  /** An address, a network, a region such as EU/DE, or `site` (see SITE_CLIENT). */
  client: z.string(),
  /** POPs, pools or endpoints that are taken as down. */
  down: words.default([]),
  at: momentField("Time, for schedules.").optional(),
  /** POPs, pools or endpoints from which the answer may come. */
  from: words,
});

const fileShape = z
  .strictObject({
    load: z.number().positive().optional(),
    resources: z.record(resourceName, z.number().positive()).optional(),
    /** Tests the loss of each POP, or of each endpoint. */
    survive: z.enum(["pop", "endpoint"]).optional(),
    expect: z.array(expectation).default([]),
  })
  .refine(({ load, resources }) => load !== undefined || resources === undefined, {
    path: ["resources"],
    error: "it can be used only together with `load`",
  });

type Expectation = z.infer<typeof expectation>;

/** The number of sample clients from which the distribution of load is estimated. */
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

  const tests = readTestFile(file);
  if ("error" in tests) return tests;
  // The trial is the configuration as compiled without a server. It can answer for any client.
  const { trial, faults } = tryConfig(config, undefined, { distrust });
  if (trial === null) return { error: `${config} has errors`, faults };

  try {
    const results: TestResult[] = [];
    for (const expected of tests.expect) results.push(await checkExpectation(trial, expected));
    trial.setMoment(Date.now());
    const { survive: scope, load = null } = tests;
    if (scope !== undefined)
      results.push(
        ...(await checkSurvival(trial, scope, load, computeResourceMix(load, tests.resources))),
      );
    return { file, results, ...pickLookupWarnings(faults) };
  } finally {
    await trial.close();
  }
}

function readTestFile(file: string): z.infer<typeof fileShape> | Refusal {
  let octets: Uint8Array;
  try {
    octets = readConfig(resolve(file));
  } catch (error) {
    return { error: `${file}: ${reasonOf(error)}` };
  }

  const { value, faults, placeOf } = parseYaml(file, octets);
  if (hasError(faults)) return { error: `${file} has errors`, faults };
  const checked = checkWithSchema(fileShape, value ?? {}, [], placeOf);
  if (checked.value === null) return { error: `${file} has errors`, faults: checked.faults };

  const { expect, survive } = checked.value;
  // A file that was cut off must not pass.
  if (expect.length > 0 || survive !== undefined) return checked.value;
  return { error: `${file} has no tests: it needs expect or survive` };
}

/** Checks one entry of `expect` against the trial, the configuration as compiled without a server. */
async function checkExpectation(trial: Trial, expected: Expectation): Promise<TestResult> {
  const { client, down, from, at } = expected;
  const what = describeExpectation(expected);
  const fail = (why: string): TestResult => ({ what, why });

  const steered = findExpectedName(trial, expected);
  if (steered === null) return fail("the name is not steered");

  const site = SITE_CLIENT.exec(client);
  if (site !== null && !usesServerLocation(trial, steered)) {
    return fail(`policy ${steered.policy} does not have the setting \`client: site\``);
  }
  // The address null stands for a query without a client subnet.
  const addresses = site === null ? sampleClientAddresses(trial, steered, client) : [null];
  if (addresses.length === 0) {
    const suggestion = suggestRegion(client, trial.networks(steered.policy)?.regions ?? []);
    return fail(`${client} is not an address, network or region of its map${suggestion}`);
  }

  for (const subject of [...down, ...from]) {
    // `refuse` changes nothing. It gives the reason why a name is not a valid subject, or null.
    const refusal = trial.refuse(subject);
    if (refusal !== null) return fail(refusal);
  }
  // `setMoment` sets the trial's time and the server's place. `setScene` takes the subjects down.
  const momentFault = trial.setMoment(at === undefined ? Date.now() : parseMoment(at)!, site?.[1]);
  if (momentFault !== null) return fail(momentFault);
  const refused = await trial.setScene(down);
  if (refused !== null) return fail(refused.refusal);

  return { what, why: findWrongAnswers(trial, steered, addresses, expected) };
}

/** Returns the steered name that answers for the expected name and type; null if there is none. */
function findExpectedName(trial: Trial, { name, type }: Expectation): AskedName | null {
  const owner = nameToText(nameFromText(name)!).toLowerCase();
  const rows = trial.names.filter((row) => type === undefined || row.types.includes(type));
  const steered = findSteered(rows, owner);
  // A name under a wildcard may have records of its own.
  if (steered === undefined || trial.select(steered, null, type) === null) return null;
  return steered;
}

/** Describes how the answers to these clients differ from `from`; null if they do not. */
function findWrongAnswers(
  trial: Trial,
  steered: AskedName,
  addresses: readonly (Uint8Array | null)[],
  { from, type }: Expectation,
): string | null {
  const index = trial.compiled.core.endpoints;
  const unexpected = new Set<string>();
  for (const address of addresses) {
    const endpoints = trial.select(steered, address, type)?.endpoints ?? [];
    if (endpoints.length === 0) return "no endpoint is in the answer";

    for (const id of endpoints) {
      const endpoint = index.endpoints[index.at.get(id)!]!;
      const { pool, pop } = endpoint;
      // All the names by which `from` may refer to this endpoint.
      const names = [id, writtenId(endpoint), pool, pop.id, `pool:${pool}`, `pop:${pop.id}`];
      if (!names.some((word) => from.includes(word))) unexpected.add(id);
    }
  }
  if (unexpected.size === 0) return null;

  const answersHave = addresses.length > 1 ? "some answers have" : "the answer has";
  return `${answersHave} ${[...unexpected].sort().join(", ")}`;
}

function describeExpectation({ name, client, down, from, at }: Expectation): string {
  const verb = down.length > 1 ? "are" : "is";
  const whileDown = down.length === 0 ? "" : ` while ${down.join(", ")} ${verb} down`;
  const when = at === undefined ? "" : ` at ${at}`;
  return `${name} for ${client}${when}${whileDown}: from ${from.join(" or ")}`;
}

/**
 * The client `site` or `site/PLACE`: a resolver without a client subnet that queries this server,
 * or the server at that place.
 */
const SITE_CLIENT = /^site(?:\/(.+))?$/;

/** How many clients of a network or region are tested. */
const CLIENTS_MAX = 64;

/**
 * Returns the addresses to test for `client`: one address, or samples from all over a network or a
 * region such as EU/DE.
 */
function sampleClientAddresses(
  trial: Trial,
  { policy }: SteeredName,
  client: string,
): readonly Uint8Array[] {
  const address = parseAddress(client);
  if (address !== null) return [address.octets];

  const prefix = parsePrefix(client);
  if (typeof prefix !== "string") {
    // An IPv6 network, or one smaller than a /24, is tested by its first address. `keyHigh` gives
    // an IPv4 address as a number.
    if (prefix.family === 6 || prefix.length > 24) return [prefix.octets];
    return spreadAddresses([[keyHigh(prefix.octets), 2 ** (32 - prefix.length)]]);
  }

  const networks = trial.networks(policy);
  if (networks === null) return [];
  // An exact match comes first, since ids of networks may differ only in case.
  const exact = networks.regions.indexOf(client);
  const lower = client.toLowerCase();
  const region =
    exact >= 0 ? exact : networks.regions.findIndex((name) => name.toLowerCase() === lower);

  // In a map with `isRouted`, a country also includes its states.
  const { policies, maps } = trial.compiled.core.desired;
  const isRouted = findResource(maps, findResource(policies, policy)?.map ?? "")?.isRouted;
  // A region is selected if it is the named one, the part of it that belongs to one provider, or in
  // a routed map a region within it.
  const isSelected = networks.regions.map(
    (name, i) =>
      i === region ||
      stripProvider(name) === networks.regions[region] ||
      (isRouted && name.toLowerCase().startsWith(`${lower}/`)),
  );

  // A leaf has the prefix length in bits 16 to 23, and the index of the region below.
  const ranges: [number, number][] = [];
  networks.leaves.forEach((leaf, i) => {
    const size = 2 ** (32 - ((leaf >>> 16) & 0xff));
    if (isSelected[leaf & 0xffff]) ranges.push([networks.starts[i]!, size]);
  });
  return ranges.length === 0 ? [] : spreadAddresses(ranges);
}

/**
 * Suggests a region for a country without its continent, or for a mistyped id. Country codes are
 * too short to guess typos.
 */
function suggestRegion(client: string, regions: readonly string[]): string {
  const end = `/${client.toLowerCase()}`;
  const whole = regions.find((region) => region.toLowerCase().endsWith(end));
  if (whole !== undefined) return `; did you mean ${whole}?`;
  const ids = regions.filter((region) => /^(?:net|asn)\//.test(region));
  return suggestionText(client, ids);
}

/** Picks evenly spaced addresses from networks, each given by its start and size. */
function spreadAddresses(networks: readonly (readonly [number, number])[]): readonly Uint8Array[] {
  const total = networks.reduce((sum, [, size]) => sum + size, 0);
  const step = total / CLIENTS_MAX;
  const addresses: Uint8Array[] = [];
  // The networks are laid end to end, and cut into CLIENTS_MAX equal parts. The middle of each part
  // is picked. `passed` counts the addresses of the networks before this one.
  let passed = 0;
  for (const [start, size] of networks) {
    while ((addresses.length + 0.5) * step < passed + size) {
      const offset = Math.floor((addresses.length + 0.5) * step - passed);
      addresses.push(v4Octets(start + offset));
    }
    passed += size;
  }
  return addresses;
}

/**
 * Checks `survive`: takes out each POP or endpoint in turn, and tests that all clients are still
 * served and no POP is overloaded.
 */
async function checkSurvival(
  trial: Trial,
  what: "pop" | "endpoint",
  load: number | null,
  mix: Mix,
): Promise<TestResult[]> {
  const index = trial.compiled.core.endpoints;
  // Left out are the hidden endpoints of ALIAS records, those with weight 0, and the single
  // addresses of a host name, which have a `parent`.
  const inUse = index.endpoints
    .filter(({ id }) => !isHidden(id))
    .filter(({ endpoint, parent }) => endpoint.weight > 0 && parent === undefined);
  const subjects =
    what === "pop" ? inUse.map(({ pop }) => `pop:${pop.id}`) : inUse.map(({ id }) => id);

  // One name represents each policy. If the policy's answer depends on the name, `among` lists all
  // its names with the same types.
  const policies = Map.groupBy(trial.names, ({ policy }) => policy);
  const names = [...policies.values()].map((namesOfPolicy): AskedName => {
    const name = namesOfPolicy[0]!;
    const alike = namesOfPolicy.filter(({ types }) => types.join() === name.types.join());
    return trial.isByName(name.policy) ? { ...name, among: alike.map(({ owner }) => owner) } : name;
  });
  const sample = createSampler(SAMPLES);
  const samples = names.map((name) => {
    return { name, clients: sample([trial.networks(name.policy)!]) };
  });

  const baselineRefusal = await trial.setScene([]);
  if (baselineRefusal !== null)
    return [{ what: `without each ${what}`, why: baselineRefusal.refusal }];
  const normalLoads = load === null ? undefined : computeEndpointLoads(trial, samples, load);

  const policiesById = new Map(
    trial.compiled.core.desired.policies.map((policy) => [policy.id, policy]),
  );
  /**
   * Whether the policy skips the best POPs, as for a secondary name. It has no answer while only
   * one POP works.
   */
  const skipsBestPops = ({ policy }: SteeredName): boolean =>
    [...collectPolicyReach(policiesById.get(policy)!, policiesById).policies].some(
      ({ skip = 0 }) => skip > 0,
    );
  /** For each name, the record types that are answered while everything is up. */
  const answeredTypes = samples.map(({ name, clients }) => {
    // One client is enough here. `part` is a client's share of the load.
    const first = clients.filter(({ part }) => part > 0).slice(0, 1);
    const types = skipsBestPops(name) ? [] : name.types;
    return types.filter((type) => !isLost(trial, name, first, type));
  });

  const checkWithout = async (subject: string): Promise<TestResult> => {
    const full = load === null ? "" : " and no POP is too full";
    const what = `without ${subject.replace(/^pop:/, "")} everybody is served${full}`;
    const refused = await trial.setScene([subject], normalLoads, mix);
    if (refused !== null) return { what, why: refused.refusal };

    const lost = samples.flatMap(({ name, clients }, i) =>
      answeredTypes[i]!.flatMap((type) =>
        isLost(trial, name, clients, type) ? [`${name.owner} ${type}`] : [],
      ),
    );
    if (lost.length > 0) return { what, why: `${lost.join(", ")}: no healthy endpoint is left` };

    // Above 1.005 the fullness rounds to more than 100 %.
    const overloaded = [
      ...(load === null
        ? []
        : computePopFullness(trial, computeEndpointLoads(trial, samples, load), mix)),
    ].flatMap(([pop, part]) => (part > 1.005 ? [`${pop} at ${Math.round(100 * part)} %`] : []));
    return { what, why: overloaded.length === 0 ? null : overloaded.join(", ") };
  };

  const results: TestResult[] = [];
  for (const subject of new Set(subjects)) results.push(await checkWithout(subject));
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
