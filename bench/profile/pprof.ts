// SPDX-License-Identifier: Apache-2.0
/**
 * A merged profile in the form of pprof: profile.proto, compressed with gzip.
 *
 * `go tool pprof` reads it, as do the sites that draw such profiles.
 *
 * Each sample carries its thread twice, as the outermost frame and as the label `thread`, so that
 * `-tagfocus thread=udp-0` and `-focus udp-0` do the same. Waiting is left out, as in frames.ts.
 *
 * https://github.com/google/pprof/blob/main/proto/profile.proto
 */
import { gzipSync } from "node:zlib";
import {
  type FunctionInput,
  type LocationInput,
  Profile,
  type SampleInput,
  StringTable,
} from "pprof-format";
import type { Frame, ThreadFrames } from "./frames.ts";

/** The data of a profile besides its samples. */
export interface PprofFacts {
  /** Milliseconds since 1970. */
  readonly startedAtMs: number;
  /** Microseconds from one sample to the next, as asked for. */
  readonly intervalUs: number;
  readonly durationMs: number;
  readonly comments: readonly string[];
}

/** The octets of a .pb.gz file. */
export function encodePprof(threads: readonly ThreadFrames[], facts: PprofFacts): Uint8Array {
  const strings = new StringTable();
  const locations = createLocations(strings);
  const sample: SampleInput[] = [];
  for (const { frame } of threads) {
    const label = [{ key: strings.dedup("thread"), str: strings.dedup(frame.name) }];
    const visit = (at: Frame, stack: readonly number[]): void => {
      const locationId = [locations.idOf(at), ...stack];
      const value = [at.selfCount, Math.round(at.selfUs * 1000)];
      if (at.selfCount > 0) sample.push({ locationId, value, label });
      for (const child of at.children) visit(child, locationId);
    };
    visit(frame, []);
  }
  const cpu = { type: strings.dedup("cpu"), unit: strings.dedup("nanoseconds") };
  const profile = new Profile({
    sampleType: [{ type: strings.dedup("samples"), unit: strings.dedup("count") }, cpu],
    sample,
    location: locations.locations,
    function: locations.functions,
    stringTable: strings,
    timeNanos: BigInt(Math.round(facts.startedAtMs)) * 1_000_000n,
    durationNanos: Math.round(facts.durationMs * 1e6),
    periodType: cpu,
    period: Math.round(facts.intervalUs * 1000),
    comment: facts.comments.map((comment) => strings.dedup(comment)),
    defaultSampleType: cpu.type,
  });
  return gzipSync(profile.encode());
}

/** One location and one function for each name and place; both count from 1. */
function createLocations(strings: StringTable) {
  const ids = new Map<string, number>();
  const locations: LocationInput[] = [];
  const functions: FunctionInput[] = [];
  const idOf = ({ name, place }: Frame): number => {
    const key = `${name}\n${place}`;
    const found = ids.get(key);
    if (found !== undefined) return found;
    const id = ids.size + 1;
    ids.set(key, id);
    const [, file = "", digits = "0"] = /^(.*):(\d+)$/.exec(place) ?? [];
    const [text, filename, line] = [strings.dedup(name), strings.dedup(file), Number(digits)];
    locations.push({ id, line: [{ functionId: id, line }] });
    functions.push({ id, name: text, systemName: text, filename, startLine: line });
    return id;
  };
  return { idOf, locations, functions };
}
