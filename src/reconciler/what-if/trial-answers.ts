// SPDX-License-Identifier: Apache-2.0
/**
 * Gets the answers of a trial (a configuration that runs without a server) for one name, in a form
 * that `what-if` can compare: with their data, and also for a name that is not steered. It also
 * measures and describes the difference between two answers.
 */
import { addressFromText, addressText } from "../../base/common/address.ts";
import type { Endpoint, SteeredName } from "../../steering/resource/types.ts";
import type { Trial } from "./trial.ts";

/** One endpoint of an answer, or one record of the zone file. */
export interface AnswerPart {
  /** `pool/endpoint`; null for a record. */
  readonly endpoint: string | null;
  readonly pop: string | null;
  readonly data: string;
}

export interface TrialAnswer {
  readonly parts: readonly AnswerPart[];
  /** The ECS scope of the answer, in bits. */
  readonly scope: number;
  /** Index into the regions of the policy's map. */
  readonly region: number;
}

/**
 * Returns a function that gives a client's answer. `name` is the steering of the owner for this
 * type, or null if it has none. A client of null is a resolver without a client subnet.
 */
export function createTrialAnswerer(
  trial: Trial,
  owner: string,
  name: SteeredName | null,
  type: string,
): (client: Uint8Array | null) => TrialAnswer {
  const source = name ?? resolveUnsteeredName(trial, owner, type);
  if ("data" in source) {
    const parts = source.data.map((data) => ({ endpoint: null, pop: null, data }));
    const answer = { parts, scope: 0, region: 0 };
    return () => answer;
  }

  const { endpoints, at } = trial.compiled.core.endpoints;
  const partsById = new Map<string, AnswerPart>();
  const getAnswerPart = (id: string): AnswerPart => {
    const known = partsById.get(id);
    if (known !== undefined) return known;

    const { pop, endpoint } = endpoints[at.get(id)!]!;
    const part = { endpoint: id, pop: pop.id, data: formatEndpointData(endpoint, type) };
    partsById.set(id, part);
    return part;
  };

  return (client) => {
    const { endpoints: ids = [], scope = 0, region = 0 } = trial.select(source, client, type) ?? {};
    return { parts: ids.map(getAnswerPart), scope, region };
  };
}

/**
 * For a name without steering, returns its data, or the steered name that a CNAME or a wildcard
 * leads to.
 */
export function resolveUnsteeredName(
  trial: Trial,
  owner: string,
  type: string,
): SteeredName | { readonly data: readonly string[] } {
  const { name, data } = trial.records(owner, type);
  // `select` needs only the owner and the type, and returns null if they are not steered.
  const target = { owner: name, types: [type], policy: "" };
  return trial.select(target, null) === null ? { data } : target;
}

function formatEndpointData({ v4, v6, target, records = [] }: Endpoint, type: string): string {
  const address = type === "A" ? v4 : type === "AAAA" ? v6 : null;
  if (address !== null) return addressText(addressFromText(address)!);
  return records.find((record) => record.type === type)?.data.join(", ") ?? target ?? "";
}

/** Returns the fraction of an answer that has changed, from 0 to 1. */
export function measureAnswerChange(
  old: readonly AnswerPart[],
  next: readonly AnswerPart[],
): number {
  const unchanged = old.filter((part) => next.some((other) => isSame(part, other))).length;
  const longerLength = Math.max(old.length, next.length);
  return longerLength === 0 ? 0 : 1 - unchanged / longerLength;
}

/**
 * Two endpoints must also have the same id, because endpoints with the same address may be at
 * different POPs. A record is compared by its data alone.
 */
function isSame(a: AnswerPart, b: AnswerPart): boolean {
  const isRecord = a.endpoint === null || b.endpoint === null;
  return a.data === b.data && (isRecord || a.endpoint === b.endpoint);
}

/**
 * Describes both answers by their POPs. If these are equal it uses their endpoints, and failing
 * that their data.
 */
export function describeAnswerMove(
  old: readonly AnswerPart[],
  next: readonly AnswerPart[],
): readonly [string, string] {
  const ids = (parts: readonly AnswerPart[]) => parts.map((part) => part.endpoint ?? part.data);
  const data = (parts: readonly AnswerPart[]) => parts.map((part) => part.data);
  const texts = [listAnswerPlaces, ids, data].map(
    (describe) =>
      [describe(old).join(", ") || "nobody", describe(next).join(", ") || "nobody"] as const,
  );
  return texts.find(([from, to]) => from !== to) ?? texts[0]!;
}

/** Lists the POPs of an answer, sorted. A record has no POP, so its data is listed instead. */
export function listAnswerPlaces(parts: readonly AnswerPart[]): readonly string[] {
  return [...new Set(parts.map(({ pop, data }) => pop ?? data))].sort();
}
