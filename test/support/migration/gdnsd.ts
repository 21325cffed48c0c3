// SPDX-License-Identifier: Apache-2.0
/** A configuration of gdnsd for tests, with most of what an edge of a CDN has; and its conversion. */
import { readFileSync } from "node:fs";
import type { TestContext } from "node:test";
import { parse } from "yaml";
import { importConfig } from "../../../src/features/import/offline.ts";
import { createFolder } from "../control.ts";

/** Sets of addresses; `web` is up on 127.0.0.1 alone. */
export const GDNSD_SETS = `multifo => {
  service_types => up
  pair => { a => 192.0.2.1, b => 192.0.2.2 }
  both => { addrs_v4 => [ 192.0.2.3 ], addrs_v6 => { x => 2001:db8::3, y => 2001:db8::4 } }
  half => { service_types => web, up_thresh => 0.1, a => 127.0.0.1, b => 127.0.0.2 }
}
weighted => {
  one => { a => [ 192.0.2.11, 30 ], b => [ 192.0.2.12, 10 ] }
  each => { multi => true, a => [ 192.0.2.11, 4 ], b => [ 192.0.2.12, 2 ], c => [ 192.0.2.13, 4 ] }
  names => { a => [ one.example.net., 1 ], b => [ two.example.net., 1 ] }
}
simplefo => {
  first => { primary => 192.0.2.21, secondary => 192.0.2.22 }
  second => { service_types => [ web ], primary => 127.0.0.2, secondary => 127.0.0.1 }
}
static => { fixed = 192.0.2.31, name = three.example.net. }
null => {}
`;

/** Plugins that choose among datacenters: by a map, by distance, in a fixed order. */
export const GDNSD_CENTERS = `geoip => {
  maps => {
    world => {
      geoip2_db => city.mmdb
      datacenters => [ fra, iad, sin ]
      map => {
        default => [ iad, fra ]
        EU => { default => [ fra, iad ], FR => { Rennes => [ sin ] } }
        NA => { US => { CA => { default => [ sin, iad ], "San Jose" => [ iad ] }, TX => [ fra ] } }
        AS => [ sin, iad ], SA => [ iad ]
      }
      nets => nets
    }
    near => {
      geoip2_db => city.mmdb, datacenters => [ iad, fra, sin ]
      auto_dc_coords => { fra => [ 50.1, 8.7 ], iad => [ 38.9, -77 ], sin => [ 1.3, 103.9 ] }
      map => { SA => [ sin ] }
    }
    alone => {
      geoip2_db => city.mmdb, datacenters => [ iad, fra, sin ]
      auto_dc_coords => { fra => [ 50.1, 8.7 ], iad => [ 38.9, -77 ], sin => [ 1.3, 103.9 ] }
    }
  }
  resources => {
    www => { map => world, dcmap => {
      fra => { a => 192.0.2.41, b => 192.0.2.42 }
      iad => { addrs_v4 => [ 192.0.2.43 ], addrs_v6 => [ 2001:db8::43 ] }, sin => !pair } }
    next => { map => world, skip_first => true, dcmap => {
      fra => 192.0.2.44, iad => 192.0.2.45, sin => 192.0.2.46 } }
    cdn => { map => world, dcmap => {
      fra => eu.example.net., iad => us.example.net., sin => asia.example.net. } }
    api => { map => near, dcmap => {
      fra => 192.0.2.51, iad => [ 192.0.2.52, 192.0.2.53 ], sin => 192.0.2.54 } }
    second => { map => alone, skip_first => true, dcmap => {
      fra => 192.0.2.55, iad => 192.0.2.56, sin => 192.0.2.57 } }
    mixed => { map => world, dcmap => { fra => !pair, iad => %weighted!one, sin => %weighted!each } }
    # fra is down for all: its clients go to the next
    live => { map => world, service_types => web, dcmap => {
      fra => 127.0.0.2, iad => 127.0.0.1, sin => 127.0.0.1 } }
  }
}
metafo => { resources => {
  chain => { datacenters => [ dead, near, spare ], service_types => web, dcmap => {
    dead => 127.0.0.2, near => %geoip!api, spare => 127.0.0.1 } }
  thin => { datacenters => [ a, b ], service_types => web, dcmap => {
    a => [ 127.0.0.1, 127.0.0.2, 127.0.0.3 ], b => { up_thresh => 0.3, x => 127.0.0.1, y => 127.0.0.2 } } }
  gone => { datacenters => [ a, b ], service_types => web, dcmap => {
    a => 127.0.0.2, b => 127.0.0.3 } }
  deep => { datacenters => [ first, second ], dcmap => {
    first => %metafo!gone, second => %metafo!chain } }
} }
`;

export const GDNSD_NETS =
  "10.0.0.0/8 => fra\n10.1.0.0/16 => [ sin, iad ]\n10.1.7.0/24 => fra, 2001:DB8::/32 => iad\n";

/** A name for each resource. */
export const GDNSD_ZONE = `@ SOA ns1 hostmaster 7 7200 1800 1209600 300
@ NS ns1
ns1 A 127.0.0.1
@ 300 DYNA geoip!www
  MX 10 mail.@Z
$TTL 600
mail A 192.0.2.200
next DYNA geoip!next
api 300/30 DYNA geoip!api
api-fra 300 DYNA geoip!api/fra
cdn 300 DYNC geoip!cdn
live 60 DYNA geoip!live
chain 60 DYNA metafo!chain
gone 60 DYNA metafo!gone
deep 60 DYNA metafo!deep
mixed 60 DYNA geoip!mixed
thin 60 DYNA metafo!thin
second 300 DYNA geoip!second
$INCLUDE inc/sets sets
after TXT "the TTL is 600"
`;

export const GDNSD_INCLUDED = `$TTL 120
pair DYNA multifo!pair
both DYNA multifo!both
half 60 DYNA multifo!half
first DYNA simplefo!first
second 60 DYNA simplefo!second
fixed DYNA static!fixed
name DYNC static!name
null DYNA null
*.wild DYNA multifo!pair
one DYNA weighted!one
each DYNA weighted!each
names DYNC weighted!names
`;

export function gdnsdTypes(port: number): string {
  return `web => { plugin => http_status, port => ${port}, url_path => /ok, interval => 2, timeout => 1
    up_thresh => 2, down_thresh => 2 }`;
}

export interface Converted {
  // biome-ignore lint/suspicious/noExplicitAny: a test says itself what it expects.
  readonly made: any;
  /** `config:3: text`, each once. */
  readonly notes: readonly string[];
  /** `lost www.a.example`, for each note about a name. */
  readonly effects: readonly string[];
  /** New zone files by name. */
  readonly zones: Readonly<Record<string, string>>;
}

/** Converts a configuration; `records` are those of the zone a.example, behind SOA and NS. */
export function convertGdnsd(
  t: TestContext,
  config: string,
  records = "",
  files: Readonly<Record<string, string | Uint8Array>> = {},
): Converted {
  const { write, folder } = createFolder(t);
  const zone = `$TTL 60\n@ SOA ns1 mail 1 2 3 4 5\n@ NS ns1\nns1 A 127.0.0.1\n${records}`;
  for (const [name, text] of Object.entries({ "zones/a.example": zone, ...files })) {
    write(name, text);
  }
  const state = `options => { state_dir => "${folder}/state" }\n`;
  const whole = /^options/m.test(config) ? config : `${config}\n${state}`;
  const report = importConfig("gdnsd", write("config", whole), `${folder}/new`);
  const short = (path: string) => path.replace(`${folder}/`, "");
  return {
    made: report.yaml === null ? null : parse(report.yaml),
    notes: [
      ...new Set(
        report.notes.map(({ file, line, text }) => `${short(file)}:${line}: ${short(text)}`),
      ),
    ],
    effects: report.notes.flatMap(({ effect }) =>
      effect && "name" in effect ? `${effect.kind} ${effect.name}` : [],
    ),
    zones: Object.fromEntries(
      (report.written ?? []).map((path) => [short(path), readFileSync(path, "utf8")]),
    ),
  };
}
