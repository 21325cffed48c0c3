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
import { hasError } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { typeNumber, typeText } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { pickLookupWarnings } from "../../reconciler/desired/stored-lookups.ts";
import { type AskedName, findSteered } from "../../reconciler/what-if/asked-names.ts";
import { computeResourceMix } from "../../reconciler/what-if/fullness.ts";
import { type Trial, tryConfig, usesServerLocation } from "../../reconciler/what-if/trial.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { type Distrust, findCheckoutBounds } from "../../state/config/bounds.ts";
import { isAtOrBelow, refuseFile } from "../../state/config/file-bounds.ts";
import { readConfig } from "../../state/config/read-text.ts";
import { parseYaml } from "../../state/config/yaml.ts";
import { momentField, nameField, recordTypeField } from "../../steering/resource/fields.ts";
import { checkWithSchema } from "../../steering/resource/issues.ts";
import { parseMoment } from "../../steering/resource/moment.ts";
import { resourceName } from "../../steering/resource/schema/schema-load.ts";
import { writtenId } from "../../steering/rules/endpoints.ts";
import { SITE_CLIENT, sampleClientAddresses, suggestRegion } from "./sample-clients.ts";
import { checkSurvival, type TestResult } from "./survival.ts";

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
