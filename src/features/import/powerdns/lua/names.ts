// SPDX-License-Identifier: Apache-2.0
/** Converts the names that have LUA records, among the records of a zone. */
import type { Place } from "../../draft.ts";
import { writeSteering } from "../../steering/write.ts";
import { runsLua, type ZoneSource } from "../access.ts";
import { type Converter, convertName, negativeTtlOf } from "../names.ts";
import { luaRecord, type SourceRecord } from "../record.ts";

export interface ZoneRecord {
  readonly at: Place;
  /** Absolute, lower case, with the final dot. */
  readonly owner: string;
  readonly type: string;
  readonly ttl: number;
  readonly content: string;
}

/**
 * `lines` and `steer` take the place of the records that `replaces` is true of: those of type LUA,
 * and those that are answered together with one. `contentOf` has whole names.
 */
export async function convertLuaNames<T extends ZoneRecord>(
  converter: Converter,
  source: ZoneSource,
  records: readonly T[],
  contentOf = ({ content }: T): string => content,
) {
  const scripts = records.filter(({ type }) => type === "LUA");
  const sets = new Set(
    scripts.map(({ owner, content }) => `${owner} ${luaRecord(content, 0).type}`),
  );
  const replaces = ({ owner, type }: Pick<T, "owner" | "type">): boolean =>
    type === "LUA" || sets.has(`${owner} ${type}`);
  const sourceOf = (record: T): SourceRecord => {
    const { type, ttl, content } = record;
    return type === "LUA" ? luaRecord(content, ttl) : { type, ttl, content: contentOf(record) };
  };
  const byOwner = Map.groupBy(records.filter(replaces), ({ owner }) => owner);
  const soa = records.find(({ type }) => type === "SOA");
  const zone = {
    name: source.name,
    hasLua: runsLua(source),
    negativeTtlSecs: negativeTtlOf(soa && sourceOf(soa)),
    luaRecordsOf: (owner: string) =>
      (byOwner.get(owner) ?? []).map(sourceOf).filter(({ kind }) => kind === "lua"),
  };
  const names = [];
  for (const [owner, written] of byOwner) {
    const own = written.map(sourceOf);
    names.push(
      await convertName(converter, zone, { at: written[0]!.at, owner, recordsFor: () => own }),
    );
  }
  const steered = names.flatMap((one) => one.steered);
  const lines = names.flatMap((one) => one.lines);
  const steer = writeSteering(converter.draft, source.name, steered);
  const owners = new Set(steered.map(({ owner }) => owner));
  return { lines, steer, replaces, steers: (owner: string) => owners.has(owner) };
}
