// SPDX-License-Identifier: Apache-2.0
/** The built-in database with the fields of GeoIP2 City, which every compared server reads. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Reader } from "maxmind";
import { countries } from "../../src/base/common/countries.ts";
import { double, encode, type MmdbValue, uint16 } from "../../test/support/steering/mmdb-writer.ts";
import { ROOT } from "../support/kit.ts";

const MARKER = [0xab, 0xcd, 0xef, ...Buffer.from("MaxMind.com")];
const SEPARATOR_SIZE = 16;

interface Place {
  readonly country_code: string;
  readonly region_code?: string;
  readonly latitude?: number;
  readonly longitude?: number;
}

/** The tree stays as it is; each of its records is written anew. */
export function writeCityDatabase(file: string): void {
  const octets = readFileSync(join(ROOT, "data/world.mmdb"));
  const reader = new Reader(octets);
  const { nodeCount, recordSize, searchTreeSize, buildEpoch } = reader.metadata;
  // The library has no other way to the record at an offset.
  const inner = reader as unknown as { resolveDataPointer(pointer: number): Place };
  const tree = Buffer.from(octets.subarray(0, searchTreeSize));
  const data: number[] = [];
  const moved = new Map<number, number>();
  const width = recordSize / 8;
  for (let at = 0; at < tree.length; at += width) {
    const pointer = tree.readUIntBE(at, width);
    if (pointer <= nodeCount) continue;
    if (!moved.has(pointer)) {
      moved.set(pointer, nodeCount + SEPARATOR_SIZE + data.length);
      encode(recordOf(inner.resolveDataPointer(pointer)), data);
    }
    tree.writeUIntBE(moved.get(pointer)!, at, width);
  }
  const rest = [...new Uint8Array(SEPARATOR_SIZE), ...data, ...MARKER];
  const metadata = {
    ...{ node_count: nodeCount, record_size: uint16(recordSize), ip_version: uint16(6) },
    ...{ database_type: "GeoIP2-City", languages: ["en"], description: { en: "DB-IP City Lite" } },
    build_epoch: BigInt(buildEpoch.getTime() / 1000),
    binary_format_major_version: uint16(2),
    binary_format_minor_version: uint16(0),
  };
  encode(metadata, rest);
  writeFileSync(file, Buffer.concat([tree, Uint8Array.from(rest)]));
}

function recordOf({ country_code: code, region_code: state, ...point }: Place): MmdbValue {
  const country = countries.get(code);
  if (country === undefined) return {};
  const { latitude = country.latitude, longitude = country.longitude } = point;
  return {
    continent: { code: country.continent },
    country: { iso_code: code },
    location: { latitude: double(latitude), longitude: double(longitude) },
    ...(state && { subdivisions: [{ iso_code: state }] }),
  };
}
