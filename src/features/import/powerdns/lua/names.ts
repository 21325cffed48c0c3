// SPDX-License-Identifier: Apache-2.0
/** Converts the names that have LUA records, among the records of a zone. */
import type { Place } from "../../draft.ts";
import { writeSteering } from "../../steering/write.ts";
import { runsLua, type ZoneSource } from "../access.ts";
import { type Converter, readPdnsNegativeTtl } from "../converter.ts";
import { convertName } from "../names.ts";
import { parseLuaRecord, type SourceRecord } from "../record.ts";

export interface ZoneRecord {
  readonly at: Place;
  /** Absolute, lower case, with the final dot. */
  readonly owner: string;
  readonly type: string;
  readonly ttl: number;
  readonly content: string;
}

/**
 * Returns zone file `lines` and `steer`, which replace the records for which `replaces` is true:
 * the LUA records, and the records of the same name and answer type. `collectContent` must return a
 * record's content with absolute names.
 */
export async function convertLuaNames<T extends ZoneRecord>(
  converter: Converter,
  source: ZoneSource,
  records: readonly T[],
  contentOf = ({ content }: T): string => content,
) {
  const scripts = records.filter(({ type }) => type === "LUA");
  const luaSets = new Set(
    scripts.map(({ owner, content }) => `${owner} ${parseLuaRecord(content, 0).type}`),
  );
  const replaces = ({ owner, type }: Pick<T, "owner" | "type">): boolean =>
    type === "LUA" || luaSets.has(`${owner} ${type}`);

  const toSourceRecord = (record: T): SourceRecord => {
    const { type, ttl, content } = record;
    return type === "LUA"
      ? parseLuaRecord(content, ttl)
      : { type, ttl, content: contentOf(record) };
  };

  const byOwner = Map.groupBy(records.filter(replaces), ({ owner }) => owner);
  const soa = records.find(({ type }) => type === "SOA");
  const zone = {
    name: source.name,
    hasLua: runsLua(source),
    negativeTtlSecs: readPdnsNegativeTtl(soa && toSourceRecord(soa)),
    luaRecordsOf: (owner: string) =>
      (byOwner.get(owner) ?? []).map(toSourceRecord).filter(({ kind }) => kind === "lua"),
  };

  const names = [];
  for (const [owner, written] of byOwner) {
    const sourceRecords = written.map(toSourceRecord);
    names.push(
      await convertName(converter, zone, {
        at: written[0]!.at,
        owner,
        recordsFor: () => sourceRecords,
      }),
    );
  }

  const steered = names.flatMap((name) => name.steered);
  const lines = names.flatMap((name) => name.lines);
  const steer = writeSteering(converter.draft, source.name, steered);
  const owners = new Set(steered.map(({ owner }) => owner));
  return { lines, steer, replaces, steers: (owner: string) => owners.has(owner) };
}
