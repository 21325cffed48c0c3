// SPDX-License-Identifier: Apache-2.0
/** Configurations with many POPs and regions. */
import { countries } from "../../src/base/common/countries.ts";
import type { Sections } from "../support/daemon.ts";
import { writeMmdb } from "../support/steering/mmdb-writer.ts";

/** Countries in which a large CDN has POPs; a third of them are in Europe. */
export const SIXTY = [
  "DE GB FR NL ES IT PL SE NO FI DK IE PT CH AT CZ RO GR UA BG",
  "US CA MX PA CO PE CL AR BR EC PR ZA NG KE EG MA GH AO TR IL",
  "AE SA PK IN BD LK TH VN MY SG ID PH HK TW KR JP CN AU NZ KZ",
].flatMap((row) => row.split(" "));

/** The nth place around the middle of a country. */
function placeIn(code: string, n: number) {
  const { latitude, longitude } = countries.get(code)!;
  const degrees = 1.2 * Math.sqrt(n);
  return {
    latitude: latitude + degrees * Math.sin(2.4 * n),
    longitude: Math.max(-180, Math.min(180, longitude + degrees * Math.cos(2.4 * n))),
  };
}

/** So many cities in each of those countries, with the networks 45.x.y.0/24. */
export function cityMmdb(each: number): Uint8Array {
  const networks = SIXTY.flatMap((code, i) =>
    Array.from({ length: each }, (_, n) => ({
      prefix: `45.${i}.${n}.0/24`,
      data: { country_code: code, state1: "S", city: `Town ${n}`, ...placeIn(code, n) },
    })),
  );
  return writeMmdb({ databaseType: "ipvAll city", networks });
}

/** POPs `de0`, `gb0`, … `de1`, … with one endpoint each, on the map of `city.mmdb`. */
export function manyPops(count: number): Sections {
  const pops = Array.from({ length: count }, (_, i) => {
    const [code, n] = [SIXTY[i % SIXTY.length]!, Math.floor(i / SIXTY.length)];
    const endpoint = { v4: `198.18.${i >> 8}.${i & 0xff}` };
    return { id: `${code.toLowerCase()}${n}`, place: placeIn(code, n), endpoint };
  });
  const endpoints = pops.map(({ id, endpoint }) => [id, { pop: id, ...endpoint }]);
  return {
    node: { name: "ns1" },
    pops: Object.fromEntries(pops.map(({ id, place }) => [id, place])),
    pools: { www: { endpoints: Object.fromEntries(endpoints) } },
    maps: { cities: { city: "city.mmdb", granularity: "city", default: "EU" } },
    policies: { www: { pool: "www", slowStartSecs: 0 } },
    zones: { "example.org": { file: "example.org.zone", steer: { www: "www" } } },
  };
}
