// SPDX-License-Identifier: Apache-2.0
/**
 * D11: the troubles and explanations of a server agree with its answers. It holds after each step, also on a
 * server that is cut off, because each server is compared only with itself.
 */
import { CALM } from "./endpoints.ts";
import { CLIENTS, MACHINES, type Model, ownerOf } from "./model.ts";
import { eventually, forAll, type Objection } from "./patience.ts";
import {
  nameOf,
  REGIONS,
  REPORTED,
  type Reported,
  readDocument,
  readServed,
  type Served,
  showServed,
} from "./reported.ts";
import type { Server } from "./server.ts";
import { running, type World } from "./world.ts";

interface Trouble {
  readonly kind: string;
  readonly subject: { readonly id: string };
  readonly count: number;
  readonly details: readonly string[];
  readonly examples: readonly { readonly subject: { readonly id: string }; detail: string }[];
  readonly effect: string;
  readonly clients: {
    readonly names: readonly string[];
    readonly nameCount: number;
    readonly regions: readonly { readonly region: string; readonly pops: readonly string[] }[];
  } | null;
}

/** What one server has answered and reported at one moment. */
interface Sight {
  readonly model: Model;
  readonly served: readonly Served[];
  readonly troubles: readonly Trouble[];
  /** States by subject, such as `pop:fra`. */
  readonly forced: ReadonlyMap<string, string>;
  /** For each A of `served`: the POPs that `explain` names. */
  readonly explained: readonly (readonly [Served, pops: readonly string[]])[];
}

export async function reportsAreTrue(world: World): Promise<void> {
  const servers = running(world).filter(({ name }) => !world.broken.has(`${name} descriptors`));
  await eventually("D11", "reports agree with the answers", () =>
    forAll(servers, (server) => compareReports(world, server)),
  );
}

async function compareReports({ model }: World, server: Server): Promise<Objection> {
  const served = await readServed(server);
  if (served === null) return null;

  const [list, forced, ...stories] = await Promise.all([
    readDocument(server, "GET", "troubles"),
    readDocument(server, "GET", "forced"),
    ...listV4(served).map(({ policy, near }) =>
      readDocument(server, "GET", `explain?name=${nameOf(policy)}&subnet=${CLIENTS[near]}/24`),
    ),
  ]);
  // D9 asks for replies. Here only their truth counts.
  if ([list, forced, ...stories].includes(null)) return null;
  if (showServed(await readServed(server)) !== showServed(served))
    return `${server.name}: the answers keep changing`;

  const sight: Sight = {
    model,
    served,
    troubles: list.troubles,
    forced: new Map(forced.map(({ subject, state }) => [subject, state])),
    explained: listV4(served).flatMap((answer, i) => {
      const pops = stories[i].steering?.destination?.pops;
      const named = pops?.filter(({ family }) => family !== "IPv6").map(({ pop }) => pop);
      return named === undefined ? [] : [[answer, named] as const];
    }),
  };
  const [lie] = CHECKS.flatMap((check) => [...check(sight)]);
  if (lie === undefined) return null;
  return `${server.name}: ${lie}. Answers: ${showServed(served)}. Troubles: ${JSON.stringify(list.troubles)}`;
}

const listV4 = (served: readonly Served[]) => served.filter(({ family }) => family === "A");

const listSubjects = ({ subject, examples }: Trouble): string[] =>
  [subject, ...examples.map((example) => example.subject)].map(({ id }) => id);

/** A trouble of many subjects names only the first. */
const mayConcern = (trouble: Trouble, id: string): boolean =>
  listSubjects(trouble).includes(id) || trouble.count > Math.max(1, trouble.examples.length);

const listOfKind = ({ troubles }: Sight, kind: RegExp) =>
  troubles.filter((trouble) => kind.test(trouble.kind));

function* checkDrains(sight: Sight): Generator<string> {
  const { served, forced } = sight;
  for (const trouble of listOfKind(sight, /^drained$/)) {
    const pop = listSubjects(trouble).find((id) => served.some(({ pops }) => pops.includes(id)));
    if (pop !== undefined && /elsewhere/.test(trouble.effect))
      yield `the clients of the drained POP ${pop} are said to go elsewhere`;
  }

  const isDrainedServing = served.some(
    ({ policy, pops }) =>
      policy === "watched" && pops.some((pop) => forced.get(`pop:${pop}`) === "draining"),
  );
  const hasDead = served.some(({ policy, addresses }) => {
    return policy === "watched" && addresses.some((address) => isDead(sight, address));
  });
  const warnings = listOfKind(sight, /^policy-drained$/);
  if (isDrainedServing && !hasDead && !warnings.some((warning) => mayConcern(warning, "watched")))
    yield "no trouble says that drained endpoints serve watched";
  if (!isDrainedServing && warnings.some((warning) => listSubjects(warning).includes("watched")))
    yield "drained endpoints are said to serve watched";
}

const isDead = ({ model }: Sight, address: string): boolean => model.dead.has(ownerOf(address)!);

function* checkPassedPool(sight: Sight): Generator<string> {
  const { served, forced, model } = sight;
  const isPassed = served.some(({ policy, addresses }) => {
    return policy === "guarded" && addresses.includes(CALM.ams);
  });
  const hasWorking = MACHINES.some(
    ({ id, pop }) => !model.dead.has(`${id} A`) && !forced.has(`pop:${pop}`),
  );
  const isNamed = listOfKind(sight, /^policy-/).some(({ details, examples }) =>
    [...details, ...examples.map(({ detail }) => detail)].some((text) => /minUpRatio/.test(text)),
  );
  if (isPassed && hasWorking && !isNamed) yield "no trouble names minUpRatio";
  if (!isPassed && isNamed) yield "minUpRatio is said to act";
}

/** A failure that changes answers has a trouble, which lists the names that it changes and no others. */
function* checkFailures(sight: Sight): Generator<string> {
  const { served, forced, model } = sight;
  const ofPops = listOfKind(sight, /^pop-(down|degraded)$/);
  if (ofPops.some(({ clients }) => clients?.names.includes(nameOf("neighbour"))))
    yield "neighbour is said to be affected";

  for (const { policy, near, family, addresses } of served) {
    if (policy !== "watched" || forced.has(`pop:${near}`)) continue;
    // The first machine of a POP is never a standby.
    const { id } = MACHINES.find(({ pop }) => pop === near)!;
    const machine = `${id} ${family}`;
    if (!model.dead.has(machine) || addresses.some((own) => ownerOf(own) === machine)) continue;

    const listsName = ({ clients }: Trouble): boolean =>
      clients !== null &&
      (clients.names.includes(nameOf(policy)) || clients.nameCount > clients.names.length);
    const isReported =
      ofPops.some((trouble) => mayConcern(trouble, near) && listsName(trouble)) ||
      listOfKind(sight, /^endpoint-degraded$/).some((trouble) => mayConcern(trouble, `www/${id}`));
    if (!isReported) yield `${machine} has left the answers of watched without such a trouble`;
  }
}

function* checkDestinations(sight: Sight): Generator<string> {
  const claims = [...sight.explained];
  for (const { subject, clients } of listOfKind(sight, /^policy-(drained|passes|last)/)) {
    if (!REPORTED.includes(subject.id as Reported)) continue;
    for (const answer of listV4(sight.served).filter(({ policy }) => policy === subject.id)) {
      const row = clients?.regions.find(({ region }) => region === REGIONS[answer.near]);
      if (row !== undefined) claims.push([answer, row.pops]);
    }
  }

  for (const [{ policy, near, pops }, named] of claims) {
    if (named.toSorted().join() !== pops.join())
      yield `the clients of ${policy} near ${near} are said to go to ${named}`;
  }
}

const CHECKS = [checkDrains, checkPassedPool, checkFailures, checkDestinations];
