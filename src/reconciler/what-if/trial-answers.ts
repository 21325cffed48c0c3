// SPDX-License-Identifier: Apache-2.0
/**
 * The answers of a tried configuration for one name, in a form that `what-if` can compare: with their
 * data, and also where the name is not steered.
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
  readonly scope: number;
  /** Index into the regions of the policy's map. */
  readonly region: number;
}

/** `name`: how the owner is steered for this type; null if it is not. */
export function answersOf(
  trial: Trial,
  owner: string,
  name: SteeredName | null,
  type: string,
): (client: Uint8Array | null) => TrialAnswer {
  const asked = name ?? plainAnswer(trial, owner, type);
  if ("data" in asked) {
    const parts = asked.data.map((data) => ({ endpoint: null, pop: null, data }));
    const answer = { parts, scope: 0, region: 0 };
    return () => answer;
  }
  const { endpoints, at } = trial.compiled.core.endpoints;
  const partsById = new Map<string, AnswerPart>();
  const partOf = (id: string): AnswerPart => {
    const known = partsById.get(id);
    if (known !== undefined) return known;

    const { pop, endpoint } = endpoints[at.get(id)!]!;
    const part = { endpoint: id, pop: pop.id, data: dataOf(endpoint, type) };
    partsById.set(id, part);
    return part;
  };
  return (client) => {
    const { endpoints: ids = [], scope = 0, region = 0 } = trial.select(asked, client, type) ?? {};
    return { parts: ids.map(partOf), scope, region };
  };
}

/** For a name without steering: its data, or the steered name that a CNAME or a wildcard leads to. */
export function plainAnswer(
  trial: Trial,
  owner: string,
  type: string,
): SteeredName | { readonly data: readonly string[] } {
  const { name, data } = trial.records(owner, type);
  const target = { owner: name, types: [type], policy: "" };
  return trial.select(target, null) === null ? { data } : target;
}

function dataOf({ v4, v6, target, records = [] }: Endpoint, type: string): string {
  const address = type === "A" ? v4 : type === "AAAA" ? v6 : null;
  if (address !== null) return addressText(addressFromText(address)!);
  return records.find((one) => one.type === type)?.data.join(", ") ?? target ?? "";
}

/** The part of its answer, 0..1, that a client does not get any more. */
export function changedPart(old: readonly AnswerPart[], next: readonly AnswerPart[]): number {
  const unchanged = old.filter((one) => next.some((other) => isSame(one, other))).length;
  const most = Math.max(old.length, next.length);
  return most === 0 ? 0 : 1 - unchanged / most;
}

/** Endpoints with one address may be at different POPs. */
function isSame(a: AnswerPart, b: AnswerPart): boolean {
  const isRecord = a.endpoint === null || b.endpoint === null;
  return a.data === b.data && (isRecord || a.endpoint === b.endpoint);
}

/** Both answers by the first of POPs, endpoints and data in which they differ. */
export function moveTexts(
  old: readonly AnswerPart[],
  next: readonly AnswerPart[],
): readonly [string, string] {
  const ids = (parts: readonly AnswerPart[]) => parts.map((one) => one.endpoint ?? one.data);
  const data = (parts: readonly AnswerPart[]) => parts.map((one) => one.data);
  const texts = [placesOf, ids, data].map(
    (of) => [of(old).join(", ") || "nobody", of(next).join(", ") || "nobody"] as const,
  );
  return texts.find(([from, to]) => from !== to) ?? texts[0]!;
}

/** POPs, and the data of records that have none; sorted. */
export function placesOf(parts: readonly AnswerPart[]): readonly string[] {
  return [...new Set(parts.map(({ pop, data }) => pop ?? data))].sort();
}
