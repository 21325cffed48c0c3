// SPDX-License-Identifier: Apache-2.0
/**
 * Explains an answer for `azimuth explain` and the API. It runs the query through a private kernel
 * (the code that answers queries), and adds the reasons from the control core: the order of POPs,
 * health, and the sharing of load.
 *
 * A running server and `--offline` both use it. Each passes in its own table and core.
 *
 * explain-planning.ts finds those reasons. A "hint" is an address in an SVCB or HTTPS record that
 * follows the steering of its target.
 */

import { addressFromText } from "../../base/common/address.ts";
import { remembered } from "../../base/common/remembered.ts";
import { COUNTER_BLOCK_WORDS } from "../../base/layout/gen/counters.ts";
import {
  ALLOW_ROW_SIZE,
  SETTINGS_FLAGS,
  SETTINGS_RESOLVER_COUNT,
  SETTINGS_RESOLVERS,
} from "../../base/layout/gen/settings.ts";
import { LIMIT_ALLOW_MAX } from "../../base/layout/limits.ts";
import { settingsFlags } from "../../base/layout/settings.ts";
import { composeQuery } from "../../dns/protocol/compose.ts";
import { Rcode, typeNumber, typeText } from "../../dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../dns/protocol/message.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { rdataToText } from "../../dns/protocol/rdata.ts";
import { messageToText } from "../../dns/protocol/text.ts";
import { countPlanMemoryRows, type Memory } from "../../runtime/dataplane/memory.ts";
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
import { printServer } from "../../steering/resource/server-address.ts";
import type { Forwarding } from "../../steering/resource/types.ts";
import type { CoreView } from "../core/state.ts";
import { explainPlanning } from "./explain-planning.ts";
import { toShownEndpoint, withoutHidden } from "./hidden-ids.ts";
import { findClientInRegion } from "./region-client.ts";
import type { Host } from "./service.ts";

export interface Explainer {
  /** `allowQuery` is enforced if the query names a client or a region, unless `ignoresAccess` is set. */
  explain(query: ExplainQuery, options?: { ignoresAccess: true }): ExplainDocument | ExplainRefusal;
  /**
   * Returns the endpoints that a client gets at present. Returns null if no plan decides this, or
   * if the client or the `caller` may not query the zone. The arguments must be valid. The type ""
   * means A, or AAAA if A has no endpoint.
   */
  select(name: string, client: string, type?: string, caller?: string): SelectDocument | null;
}

/** The client address of a query that names none. */
const CLIENT_DEFAULT = "127.0.0.1";
/** No host has this address, so only a zone that is open to the world admits it. */
const CLIENT_UNLISTED = "0.0.0.0";
/** The address families of ECS (RFC 7871 §6). */
const ECS_FAMILY = { v4: 1, v6: 2 } as const;

const admitEverybody = (): boolean => true;

/** The explainer of a running server. It is created at its first use, since it has a kernel of its own. */
export const findExplainer = remembered(({ memory, loop, data }: Host) =>
  createExplainer(memory, loop.core, data.node.udpPayloadSizeMax),
);

/**
 * Creates a kernel that answers from `memory` and has its own counters, so that it changes no
 * metric. It also answers for private zones, because trials of steering query as clients from all
 * over the map.
 */
export function createIsolatedKernel(memory: Memory, udpSizeMax: number): Kernel {
  return createKernel(
    {
      table: memory.table,
      plans: memory.plans,
      settings: memory.settings,
      counters: new Float64Array(COUNTER_BLOCK_WORDS),
      planRows: countPlanMemoryRows(memory.plans.buffer),
    },
    { udpSizeMax, admitsToZone: admitEverybody },
  );
}

/**
 * `core` supplies the reasons of the control plane. It is null for a saved table from the past.
 * `isToBeSigned` is for callers without a server: it marks the names that a server would sign,
 * since their table is unsigned.
 */
export function createExplainer(
  memory: Memory,
  core: CoreView | null,
  udpSizeMax: number,
  isToBeSigned: Kernel["isToBeSigned"] = null,
): Explainer {
  const kernel = createIsolatedKernel(memory, udpSizeMax);
  kernel.isToBeSigned = isToBeSigned;
  return {
    explain(query, options) {
      const { region = "" } = query;
      const checksAccess = (query.client !== "" || region !== "") && !options?.ignoresAccess;
      copyResolvers(memory, kernel);
      const explainQuery = (client: Partial<ExplainQuery>, isChecked = checksAccess) => {
        // With null, the kernel applies the zone's own `allowQuery`.
        kernel.admitsToZone = isChecked ? null : admitEverybody;
        return explainAnswer(kernel, memory, core, { ...query, ...client });
      };
      if (region === "") return explainQuery({});

      // A query for a region runs twice: the first run finds the map of the name's policy, and the
      // second asks as a client in that region. For a name without a map, any map finds that client.
      const first = explainQuery({}, false);
      if ("error" in first) return first;
      const { map = "" } = first.steering ?? first.hints[0]?.steering ?? {};
      for (const id of map === "" ? (core?.maps.keys() ?? []) : [map]) {
        const known = core?.maps.get(id)?.regions;
        const client = findClientInRegion(kernel.table, kernel.root, id, region, known);
        if (client !== null) return explainQuery(client);
      }
      if (map !== "")
        return { error: `the map ${map} has no country or region "${region}"`, field: "region" };

      const ofStranger = explainQuery({ client: CLIENT_UNLISTED });
      if ("error" in ofStranger || !ofStranger.prohibited) return first;
      const error = `the zone is private, and no map has an address in "${region}": give an address`;
      return { error, field: "region" };
    },
    select: createSelect(memory, core, kernel),
  };
}

/** Gives the kernel the resolvers that may send private subnets. Its other settings stay off. */
function copyResolvers({ settings: shared }: Memory, { settings }: Kernel): void {
  const octets = new Uint8Array(shared.buffer, shared.byteOffset, shared.byteLength);
  const end = SETTINGS_RESOLVERS + LIMIT_ALLOW_MAX * ALLOW_ROW_SIZE;
  settings.u8[SETTINGS_RESOLVER_COUNT] = octets[SETTINGS_RESOLVER_COUNT]!;
  settings.u8.set(octets.subarray(SETTINGS_RESOLVERS, end), SETTINGS_RESOLVERS);
}

function createSelect(memory: Memory, core: CoreView | null, kernel: Kernel): Explainer["select"] {
  const selector = createSelector(kernel);
  const selectFor = (owner: string, type: string, client: string) => {
    const address = addressFromText(client)!;
    const first = selector(owner, type === "" ? "A" : type, address);
    const hasNoEndpoint = first === null || first.endpoints.length === 0;
    return hasNoEndpoint && type === "" ? (selector(owner, "AAAA", address) ?? first) : first;
  };

  return (name, client, type = "", caller) => {
    kernel.root = currentRoot(memory.control);
    kernel.admitsToZone = null;
    kernel.hasCheckedAccess = false;
    const owner = name.endsWith(".") ? name : `${name}.`;
    const selection = selectFor(owner, type, client);
    if (selection === null || core === null) return null;

    // `kernel.picked` describes the last selection.
    const ttlSecs = readPlanTtl(kernel.plans, kernel.picked.row);
    const needsAdmission = caller !== undefined && kernel.hasCheckedAccess;
    if (needsAdmission && selectFor(owner, type, caller) === null) return null;

    const endpoints = describeEndpoints(core, selection.endpoints, type);
    return { name, client, ttlSecs, epoch: currentEpoch(memory.control), endpoints };
  };
}

function describeEndpoints(core: CoreView, ids: readonly string[], type: string) {
  const { endpoints: index } = core.planned;
  const described: SelectDocument["endpoints"][number][] = [];
  for (const id of ids) {
    const indexed = index.endpoints[index.at.get(id) ?? -1];
    if (indexed === undefined) continue;

    const { v4, v6, target, host, records } = indexed.endpoint;
    const data = records?.find((row) => typeNumber(row.type) === typeNumber(type))?.data;
    const shown = toShownEndpoint({ endpoint: id, pop: indexed.pop.id, v4, v6, target });
    described.push(
      host || data ? { ...shown, ...(host && { host }), ...(data && { records: data }) } : shown,
    );
  }
  return described;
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

  // This runs on the thread that publishes, so no segment of the root can be reclaimed meanwhile.
  kernel.root = currentRoot(memory.control);
  const octets = composeQuery({
    name,
    type,
    edns: {},
    ...(subnet === null ? {} : { ecs: subnet }),
  });

  const runQuery = () => explain(kernel, octets, client, query.transport);
  const first = runQuery();
  const zone = first.apex === null ? null : nameToText(first.apex);
  const forward = core?.zones.get(zone ?? "")?.zone.forward;
  // The first run finds the zone. For a forwarded zone the query runs again, with forwarding on.
  const explained = forward === undefined ? first : withForwarding(kernel, runQuery);

  const reply = readMessage(explained.reply);
  const isRefusedByAccessRules = zone !== null && isMessage(reply) && reply.rcode === Rcode.REFUSED;
  const steering = explained.steering;
  return {
    question: { name: nameToText(name), type: typeText(type) },
    client: query.client === "" ? CLIENT_DEFAULT : query.client,
    subnet: query.subnet,
    zone,
    serial: explained.serial,
    epoch: currentEpoch(memory.control),
    synthesized: explained.synthesized,
    /** A REFLECT record has decided the answer. */
    ...(explained.reflected && { reflected: true }),
    ...(isRefusedByAccessRules && { prohibited: true }),
    answers: isMessage(reply)
      ? reply.answers.map(({ type, rdata }) => rdataToText(type, rdata))
      : [],
    steering: steering && withoutHidden({ ...steering, ...explainPlanning(core, steering) }),
    hints: explained.hints.map((hint) => ({
      key: hint.key,
      steering: withoutHidden({ ...hint.steering, ...explainPlanning(core, hint.steering) }),
    })),
    /** A forwarded query has no reply here. */
    replyText: isMessage(reply) ? messageToText(reply) : forwardText(forward),
    replyBase64: Buffer.from(explained.reply).toString("base64"),
  };
}

/**
 * Runs a query with forwarding turned on, as the answering threads do. They make no reply of their
 * own for a forwarded zone.
 */
function withForwarding<T>({ settings }: Kernel, runQuery: () => T): T {
  const flagsIndex = SETTINGS_FLAGS >> 2;
  const before = settings.i32[flagsIndex]!;
  settings.i32[flagsIndex] = before | settingsFlags.FORWARD;
  const result = runQuery();
  settings.i32[flagsIndex] = before;
  return result;
}

function forwardText(forward: Forwarding | undefined): string {
  if (forward === undefined) return "";
  return `;; The query is forwarded to ${forward.upstreams.map(printServer).join(", ")}.\n`;
}

function parseSubnet(
  text: string,
): { family: 1 | 2; source: number; scope: 0; address: Uint8Array } | "bad" {
  const [addressText, bitsText, more] = text.split("/");
  const address = addressFromText(addressText ?? "");
  if (address === null || more !== undefined) return "bad";

  const bitsMax = address.length * 8;
  const bits = bitsText === undefined ? bitsMax : Number(bitsText);
  if (!Number.isInteger(bits) || bits < 0 || bits > bitsMax || bitsText === "") return "bad";

  // The bits after the prefix are cleared, because people often type a host address. The mask has
  // as many leading ones as this octet has bits of the prefix: 0xf0 for 4.
  const network = address.map(
    (octet, i) => octet & (0xff00 >> Math.min(8, Math.max(0, bits - i * 8))),
  );
  const family = address.length === 4 ? ECS_FAMILY.v4 : ECS_FAMILY.v6;
  return { family, source: bits, scope: 0, address: network };
}
