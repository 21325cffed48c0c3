// SPDX-License-Identifier: Apache-2.0
/**
 * Explains an answer: what the kernel did, and why the control plane planned it.
 *
 * A running server and `--offline` both use it. The facts come from the memories and the core that the
 * caller passes in, so each explains its own table.
 */

import { addressFromText } from "../../base/common/address.ts";
import { isHidden, policyText } from "../../base/common/alias-id.ts";
import { stripProvider } from "../../base/common/provider-region.ts";
import { COUNTER_BLOCK_WORDS } from "../../base/layout/gen/counters.ts";
import { SETTINGS_FLAGS } from "../../base/layout/gen/settings.ts";
import { settingsFlags } from "../../base/layout/settings.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import { composeQuery } from "../../dns/protocol/compose.ts";
import { Rcode, typeNumber, typeText } from "../../dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../dns/protocol/message.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { messageToText } from "../../dns/protocol/text.ts";
import { type Memory, planRowsOf } from "../../runtime/dataplane/memory.ts";
import { explain } from "../../serving/answer/explain.ts";
import { createKernel, type Kernel } from "../../serving/answer/scratch.ts";
import { createSelector } from "../../serving/answer/select.ts";
import { readPlanTtl } from "../../serving/table/plans.ts";
import { currentEpoch, currentRoot } from "../../serving/table/publish.ts";
import type {
  ExplainDocument,
  ExplainQuery,
  ExplainRefusal,
  SelectDocument,
} from "../../state/documents/documents.ts";
import type { EndpointTargets } from "../../steering/health/targets.ts";
import { browsersPlace } from "../../steering/health/verdict.ts";
import { comparedLatencies, createFullness } from "../../steering/planning/balance.ts";
import { BRANCH_WORDS, destinationAt, sharedBy } from "../../steering/planning/destinations.ts";
import { forcedText } from "../../steering/planning/forced.ts";
import { describePassedPool, listPassedPools } from "../../steering/planning/in-service.ts";
import { served } from "../../steering/planning/state.ts";
import { printServer } from "../../steering/resource/server-address.ts";
import { policyOfBranch, wayOfBranch } from "../../steering/resource/shares.ts";
import type { Forwarding } from "../../steering/resource/types.ts";
import { absentAt, seenStrengths } from "../../steering/rules/absent.ts";
import type { EndpointIndex } from "../../steering/rules/endpoints.ts";
import { type ExplainedSite, explainSites } from "../../steering/rules/explain.ts";
import { partsOfBranches } from "../../steering/rules/forks.ts";
import { isScored } from "../../steering/rules/preferences.ts";
import type { RegionBranch } from "../../steering/rules/region-plan.ts";
import type { CoreView } from "../core/state.ts";
import { clientIn } from "./region-client.ts";

export interface Explainer {
  /** `allowQuery` counts if the query names a client, unless `ignoresAccess` is set. */
  explain(query: ExplainQuery, options?: { ignoresAccess: true }): ExplainDocument | ExplainRefusal;
  /**
   * Where a client goes now; null if no plan decides it, or the client may not query the zone. Arguments are valid texts; type "" is A, or
   * AAAA if that has no endpoint.
   */
  select(name: string, client: string, type?: string): SelectDocument | null;
}

/** Address that asks when the query names none. */
const CLIENT_DEFAULT = "127.0.0.1";

const admitEverybody = (): boolean => true;

/**
 * A kernel that answers from these memories and counts for itself, so that no metric moves. It also answers for private
 * zones, because trials of steering ask as clients from all over the map.
 */
export function kernelOver(memory: Memory, udpSizeMax: number): Kernel {
  return createKernel(
    {
      table: memory.table,
      plans: memory.plans,
      settings: memory.settings,
      counters: new Float64Array(COUNTER_BLOCK_WORDS),
      planRows: planRowsOf(memory.plans.buffer),
    },
    { udpSizeMax, admitsToZone: admitEverybody },
  );
}

/**
 * Explains answers from `memory` with a kernel of its own, which changes no metric. `core` has the reasons of
 * the control plane; null if the table is an old one.
 */
export function createExplainer(
  memory: Memory,
  core: CoreView | null,
  udpSizeMax: number,
  isToBeSigned: Kernel["isToBeSigned"] = null,
): Explainer {
  const kernel = kernelOver(memory, udpSizeMax);
  kernel.isToBeSigned = isToBeSigned;
  const ask = (query: ExplainQuery) => explainAnswer(kernel, memory, core, query);
  return {
    explain(query, options) {
      const { region = "" } = query;
      const checksAccess = query.client !== "" && region === "" && !options?.ignoresAccess;
      kernel.admitsToZone = checksAccess ? null : admitEverybody;

      const first = ask(query);
      if ("error" in first || region === "") return first;
      // The name decides which map knows the region. Without one all clients get the same.
      const { map = "" } = first.steering ?? first.hints[0]?.steering ?? {};
      if (map === "") return first;
      const found = clientIn(kernel.table, kernel.root, map, region, core?.maps.get(map)?.regions);
      if (found !== null) return ask({ ...query, ...found });
      return { error: `the map ${map} has no country or region "${region}"`, field: "region" };
    },
    select: createSelect(memory, core, kernel),
  };
}

function createSelect(memory: Memory, core: CoreView | null, kernel: Kernel): Explainer["select"] {
  const selector = createSelector(kernel);
  return (name, client, type = "") => {
    kernel.root = currentRoot(memory.control);
    kernel.admitsToZone = null;
    const address = addressFromText(client)!;
    const owner = `${name.replace(/\.$/, "")}.`;
    const ask = (type: string) => selector(owner, type, address);
    const first = ask(type === "" ? "A" : type);
    const isNone = first === null || first.endpoints.length === 0;
    const found = isNone && type === "" ? (ask("AAAA") ?? first) : first;
    if (found === null) return null;
    if (core === null) return null;
    const { endpoints: index } = core.planned;
    return {
      name,
      client,
      ttlSecs: readPlanTtl(kernel.plans, kernel.picked.row),
      epoch: currentEpoch(memory.control),
      endpoints: found.endpoints.flatMap((id) => {
        const one = index.endpoints[index.at.get(id) ?? -1];
        if (one === undefined) return [];
        const { v4, v6, target, host, records = [] } = one.endpoint;
        const asked = records.find((row) => typeNumber(row.type) === typeNumber(type));
        const data = asked === undefined ? {} : { records: asked.data };
        const named = shownEndpoint({ endpoint: id, pop: one.pop.id });
        return [{ ...named, v4, v6, target, ...(host && { host }), ...data }];
      }),
    };
  };
}

function explainAnswer(
  kernel: Kernel,
  memory: Memory,
  core: CoreView | null,
  query: ExplainQuery,
): ExplainDocument | ExplainRefusal {
  const name = nameFromText(query.name.endsWith(".") ? query.name : `${query.name}.`);
  if (name === null) return { error: `${query.name} is not a name` };
  const type = typeNumber(query.type.toUpperCase());
  if (type < 0) return { error: `${query.type} is not a type` };
  const client = addressFromText(query.client === "" ? CLIENT_DEFAULT : query.client);
  if (client === null) return { error: `${query.client} is not an address` };
  const subnet = query.subnet === "" ? null : parseSubnet(query.subnet);
  if (subnet === "bad") return { error: `${query.subnet} is not a subnet such as 192.0.2.0/24` };

  // The root is taken on the thread that publishes, so nothing can be reclaimed meanwhile.
  kernel.root = currentRoot(memory.control);
  const octets = composeQuery({
    name,
    type,
    edns: {},
    ...(subnet === null ? {} : { ecs: subnet }),
  });
  const ask = () => explain(kernel, octets, client, query.transport);
  const first = ask();
  const zone = first.apex === null ? null : nameToText(first.apex);
  const forward = core?.zones.get(zone ?? "")?.zone.forward;
  const explained = forward === undefined ? first : withForwarding(kernel, ask);
  const reply = readMessage(explained.reply);
  const steering = explained.steering;
  return {
    question: { name: nameToText(name), type: typeText(type) },
    client: query.client === "" ? CLIENT_DEFAULT : query.client,
    subnet: query.subnet,
    zone,
    serial: explained.serial,
    epoch: currentEpoch(memory.control),
    synthesized: explained.synthesized,
    ...(explained.reflected && { reflected: true }),
    ...(zone !== null && isMessage(reply) && reply.rcode === Rcode.REFUSED && { prohibited: true }),
    steering: steering && withoutHidden({ ...steering, ...thoughts(core, steering) }),
    hints: explained.hints.map((hint) => ({
      key: hint.key,
      steering: withoutHidden({ ...hint.steering, ...thoughts(core, hint.steering) }),
    })),
    replyText: isMessage(reply) ? messageToText(reply) : forwardText(forward),
    replyBase64: Buffer.from(explained.reply).toString("base64"),
  };
}

type Explained = NonNullable<ExplainDocument["steering"]>;

/** The policy of an ALIAS is named after its record. Its fixed addresses have no pool, POP or map. */
function withoutHidden(steering: Explained): Explained {
  const { policy, map, branch, shares, candidates, sites, dropped } = steering;
  if (!isHidden(policy)) return steering;
  const named = (id: string): string => {
    const whole = policyOfBranch(id);
    return policyText(whole) + id.slice(whole.length);
  };
  return {
    ...steering,
    policy: named(policy),
    map: isHidden(map) ? "" : map,
    ...(branch !== undefined && { branch: named(branch) }),
    ...(shares && { shares: shares.map((one) => ({ ...one, branch: named(one.branch) })) }),
    candidates: candidates.map(shownEndpoint),
    sites: sites.filter(({ pool }) => !isHidden(pool)),
    dropped: dropped.filter(({ endpoint }) => !isHidden(endpoint)),
  };
}

function shownEndpoint<T extends { readonly endpoint: string; readonly pop: string }>(one: T): T {
  return isHidden(one.pop) ? { ...one, endpoint: one.endpoint.split("/")[1]!, pop: "" } : one;
}

/** What the threads that answer do with a zone that is forwarded: a query for it has no reply of theirs. */
function withForwarding<T>({ settings }: Kernel, ask: () => T): T {
  const at = SETTINGS_FLAGS >> 2;
  const before = settings.i32[at]!;
  settings.i32[at] = before | settingsFlags.FORWARD;
  const asked = ask();
  settings.i32[at] = before;
  return asked;
}

function forwardText(forward: Forwarding | undefined): string {
  if (forward === undefined) return "";
  return `;; The query is forwarded to ${forward.upstreams.map(printServer).join(", ")}.\n`;
}

type Steering = NonNullable<ReturnType<typeof explain>["steering"]>;

/** Endpoints that are listed as no candidates. */
const DROPPED_MAX = 100;

/** What the control plane thought of the region: the order of POPs, health, who is no candidate. */
function thoughts(core: CoreView | null, steering: Steering) {
  if (core === null) {
    const candidates = steering.candidates.map((one) => ({ ...one, notes: [] }));
    return { candidates, sites: [], dropped: [] };
  }
  const list = core.desired.maps.find(({ id }) => id === steering.map)?.resolverFile;
  const { endpoints, groups, strengths } = core.planned;
  const planned = steering.branch ?? steering.policy;
  const record = core.policies.get(planned);
  const structure = record?.structure;
  const region = structure?.regions.findIndex((one) => one.name === steering.region) ?? -1;
  const plan = record?.plans[region];
  const place = structure?.regions[region];
  const absent = place && absentAt(place, strengths);
  const sites =
    structure === undefined || region < 0
      ? []
      : explainSites(structure, region, seenStrengths(strengths, absent));
  // Scores have an order of their own.
  const left = plan === undefined || isScored(plan.by ?? structure!.policy) ? null : plan.left;
  const passed = plan === undefined ? [] : listPassedPools(plan, core.planned);
  /** The pool of this site as a group, if it is passed over. */
  const findPassed = (group: number) =>
    passed.find((whole) => groups[whole]!.endpoints.includes(groups[group]!.endpoints[0]!));
  const siteOf = new Map<string, ExplainedSite>();
  for (const site of sites.toReversed()) {
    for (const one of groups[site.group]!.endpoints) siteOf.set(endpoints.endpoints[one]!.id, site);
  }
  const candidates = withHosts(steering.candidates, endpoints).map((candidate) => {
    const site = siteOf.get(candidate.endpoint);
    const notes = [healthOf(core, candidate.endpoint), ...candidate.notes];
    return { ...candidate, rank: site?.rank ?? candidate.rank, notes };
  });
  const shared = sharedOf(core, planned, region);
  const isCandidate = new Set(steering.candidates.map(({ endpoint }) => endpoint));
  const dropped = [...siteOf].filter(([id]) => !isCandidate.has(id));
  const latencies = comparedLatencies(core, planned, region);
  return {
    candidates,
    ...(steering.layer === "resolvers" && list !== undefined ? { list } : {}),
    ...(shared === undefined ? {} : { shared }),
    ...(steering.branch !== undefined && { shares: branchesOf(core, steering, region) }),
    sites: sites.map(({ group, ...site }) => ({
      ...site,
      ...latencies.get(site.pop ?? ""),
      serves: groups[group]!.endpoints.some((one) => isCandidate.has(endpoints.endpoints[one]!.id)),
      ...(left?.has(group) ? { leftOut: true } : {}),
      ...(findPassed(group) === undefined ? {} : { belowMinUpRatio: true }),
      ...(absent?.has(group) ? { downHere: true } : {}),
      ...(strengths[group]!.absent?.[browsersPlace(stripProvider(steering.region))]
        ? { unreached: true }
        : {}),
    })),
    dropped: dropped
      .sort(([, a], [, b]) => a.rank - b.rank)
      .slice(0, DROPPED_MAX)
      .map(([endpoint, site]) => {
        const { pop } = endpoints.endpoints[endpoints.at.get(endpoint)!]!;
        const health = healthOf(core, endpoint);
        const whole = findPassed(site.group);
        const cause = whole === undefined ? "" : `; ${describePassedPool(core.planned, whole)}`;
        return {
          endpoint,
          why: `${placeText(site)}; ${health}${cause}`,
          pop: pop.id,
          health,
          ...findHealthFacts(core, endpoint),
        };
      }),
    ...(plan && !isHidden(planned) && { destination: destinationAt(core, record!, region) }),
  };
}

function healthOf(core: CoreView, id: string): string {
  const { endpoints, verdicts } = core.planned;
  const { byProbes, endpoints: probed, targets: asked } = served(core);
  const verdict = verdicts[endpoints.at.get(id) ?? -1];
  if (verdict === undefined) return "unknown";
  const text = verdict.reason === "" ? verdict.status : `${verdict.status}: ${verdict.reason}`;
  const wanted = asked.endpoints.get(id);
  if (!isProbed(wanted)) return `${text}, ${wanted?.observed ? "only observed" : "not probed"}`;
  const judged = byProbes[probed.at.get(id) ?? -1];
  return verdict.forced === null || judged === undefined
    ? text + (wanted?.upMin === undefined ? "" : `; needs ${wanted.upMin} of its probes`)
    : `${text}; according to its probes ${judged.status}`;
}

type HealthFacts = Pick<Explained["dropped"][number], "status" | "reason" | "decidedBy">;

/** The main facts of `healthOf`, for programs. */
function findHealthFacts(core: CoreView, id: string): HealthFacts {
  const { endpoints, verdicts } = core.planned;
  const verdict = verdicts[endpoints.at.get(id) ?? -1];
  if (verdict === undefined) return {};

  const { status, reason, forced } = verdict;
  if (forced?.state === status) return { status, reason: forcedText(forced), decidedBy: "order" };
  const isByProbes = forced === null && isProbed(served(core).targets.endpoints.get(id));
  return { status, reason, ...(isByProbes && { decidedBy: "probes" }) };
}

function isProbed(wanted: EndpointTargets | undefined): boolean {
  return [wanted?.v4, wanted?.v6, wanted?.whole].flatMap((keys) => keys ?? []).length > 0;
}

type ExplainedBranch = NonNullable<NonNullable<ExplainDocument["steering"]>["shares"]>[number];

/** All branches of the steps with shares that the client has passed. */
function branchesOf({ policies }: CoreView, { policy, branch }: Steering, region: number) {
  const isPicked = (id: string): boolean => `${branch}/`.startsWith(`${id}/`);
  const from = (branches: readonly RegionBranch[] = []): ExplainedBranch[] =>
    branches.flatMap(({ id, share, state, plan }, i) => {
      const partOf = (flag: number): number => partsOfBranches(branches, flag)[i]!;
      const { V4, V6, OTHER } = endpointFlags;
      const parts = { partV4: partOf(V4), partV6: partOf(V6), partOther: partOf(OTHER) };
      const why = `${wayOfBranch(id)} ${BRANCH_WORDS[state]}${share === 0 ? ", as a standby" : ""}`;
      const own = { branch: id, share, ...parts, state, why, picked: isPicked(id) };
      return [own, ...(own.picked ? from(plan.branches) : [])];
    });
  return from(policies.get(policy)?.plans[region]?.branches);
}

/** Why clients of the region are elsewhere than at its nearest POP, or at several. */
function sharedOf(core: CoreView, id: string, region: number) {
  const { planned, policies } = core;
  const record = policies.get(id);
  const sharing = record?.moved?.[record.structure.lineOf[region]!]?.get(region);
  if (record === undefined || sharing === undefined) return undefined;
  const fullnessOf = createFullness(core);
  const pops = sharing.shares.map(({ group, part }) => ({
    pop: planned.groups[group]!.pop!.id,
    part,
    ...fullnessOf(group),
  }));
  return { by: sharedBy(record.plans[region]!.by ?? record.structure.policy), pops };
}

function placeText({ rank, distanceKm, standby, otherRow }: ExplainedSite): string {
  const how = distanceKm === null ? "by weight" : `${distanceKm} km`;
  const last = otherRow ? ", last resort" : "";
  return `rank ${rank}, ${how}${standby ? ", standby of weight 0" : ""}${last}`;
}

function parseSubnet(
  text: string,
): { family: 1 | 2; source: number; scope: 0; address: Uint8Array } | "bad" {
  const [addressText, bitsText, more] = text.split("/");
  const address = addressFromText(addressText ?? "");
  if (address === null || more !== undefined) return "bad";
  const most = address.length * 8;
  const bits = bitsText === undefined ? most : Number(bitsText);
  if (!Number.isInteger(bits) || bits < 0 || bits > most || bitsText === "") return "bad";
  // Bits behind the prefix are cleared here: people type host addresses.
  const cut = address.map((octet, i) => octet & (0xff00 >> Math.min(8, Math.max(0, bits - i * 8))));
  return { family: address.length === 4 ? 1 : 2, source: bits, scope: 0, address: cut };
}

/** Members have a note on their weight. Their host endpoint is left out unless it answers itself. */
function withHosts(candidates: Steering["candidates"], { endpoints, at }: EndpointIndex) {
  const hostOf = (id: string) => endpoints[endpoints[at.get(id) ?? -1]?.parent ?? -1];
  const hosts = new Set(candidates.map(({ endpoint }) => hostOf(endpoint)?.id));
  return candidates.flatMap((one) => {
    if (hosts.has(one.endpoint) && !one.kept) return [];
    const host = hostOf(one.endpoint);
    const notes = host ? [`shares the weight ${host.endpoint.weight} of ${host.id}`] : [];
    return [{ ...one, notes }];
  });
}
