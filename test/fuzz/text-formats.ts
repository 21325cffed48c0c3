// SPDX-License-Identifier: Apache-2.0
/** The text formats that we parse ourselves, for parsers.test.ts. */

import { parseAuthorizationToken } from "../../src/app/api/access.ts";
import { parseSelector, sumSeries } from "../../src/base/common/prometheus.ts";
import { readRecordData } from "../../src/dns/formats/record-data.ts";
import { Type } from "../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../src/dns/protocol/names.ts";
import { readReply } from "../../src/features/anycast/bird.ts";
import { importBind } from "../../src/features/import/bind/convert.ts";
import type { ReadText } from "../../src/features/import/draft.ts";
import { importGdnsd } from "../../src/features/import/gdnsd/convert.ts";
import { importKnot } from "../../src/features/import/knot/convert.ts";
import { importNsd } from "../../src/features/import/nsd/convert.ts";
import { parseQueryList } from "../../src/reconciler/what-if/query-list.ts";
import { readHttpsQueryHead } from "../../src/runtime/dataplane/stream/https-query.ts";
import { parseListen } from "../../src/state/config/listen.ts";
import { parseTree } from "../../src/state/revision/revision.ts";
import { createReader } from "../../src/steering/agent/latencies.ts";
import { readLatencies } from "../../src/steering/geo/latency.ts";
import { parseLocation } from "../../src/steering/geo/location.ts";
import { parseLoggedAddress, parsePrefix } from "../../src/steering/geo/prefix.ts";
import { readResolvers } from "../../src/steering/geo/resolvers.ts";
import { parseDuration, parseRate } from "../../src/steering/planning/forced-durations.ts";
import { parseSubject } from "../../src/steering/planning/forced-subjects.ts";
import { parseMoment } from "../../src/steering/resource/moment.ts";
import { parseServer } from "../../src/steering/resource/server-address.ts";
import { parseWeekly } from "../../src/steering/resource/weekly.ts";
import type { FuzzCase } from "../support/fuzz.ts";

const asText =
  (read: (text: string) => unknown): FuzzCase["read"] =>
  (octets) =>
    read(octets.toString());

const importing = (importer: (file: string, read: ReadText) => unknown): FuzzCase["read"] =>
  asText((text) => importer("/c", (file) => (file === "/c" ? { text } : { error: "not there" })));

const LIST_PIECES = [" ", "\t", '"', ",", ";", "1", "1.", ":", "a"];
const SELECTOR = parseSelector('load{pop="fra"}')!;
const ONE_REGION = {
  regions: [],
  v4Starts: new Uint32Array(1),
  v4Leaves: new Uint32Array(1),
  v6High: new Uint32Array(1),
  v6Low: new Uint32Array(1),
  v6Leaves: new Uint32Array(1),
};

export const textFormats: Readonly<Record<string, FuzzCase>> = {
  "text of Prometheus": {
    samples: [
      '# TYPE load gauge\nload{pop="fra",a="\\"b"} 1.5e3 1700000000000 # {x="y"} 1\nload 2\n',
    ],
    pieces: [" ", "load", "\nload 1", '"', "\\", 'a="b",', "{", "1", "#"],
    read: asText((text) => [sumSeries(text, SELECTOR), parseSelector(text.slice(18))]),
  },
  "lists of queries": {
    samples: ['client,count\n"192.0.2.1","1,200"\n12 2001:db8::/48\n[2001:db8::1]:53;3\n'],
    pieces: LIST_PIECES,
    read: asText(parseQueryList),
  },
  "lists of latencies": {
    samples: ['85.214.0.17,fra,12.5\n"2001:db8::/48";fra;12,5\n'],
    pieces: LIST_PIECES,
    read: asText((text) => readLatencies(text, new Set(["fra"]), ONE_REGION)),
  },
  "lists of resolvers": {
    samples: [
      'resolver,user\n"192.0.2.0/24" , EU/DE # a\n2001:db8::1\t192.0.2.7\n192.0.2.9 NA/US\n',
    ],
    pieces: LIST_PIECES,
    read: asText(readResolvers),
  },
  "round trips for the agent": {
    samples: ["0 0 [::1]:443 [2001:db8::7]:50312\n\t rtt:1.5/0.7 minrtt:1.2\n192.0.2.7 12.5\n"],
    pieces: [...LIST_PIECES, "a:1 ["],
    read: asText((text) => {
      const reader = createReader();
      reader.take(text);
      return reader.result(() => 0);
    }),
  },
  "replies of BIRD": {
    samples: ["2002-Name Proto\n1002-anycast Static up\n more\n0000 \n"],
    pieces: ["\n", "0", " ", "-"],
    read: asText(readReply),
  },
  "file lists of revisions": {
    samples: [`${"a".repeat(64)} azimuth.yaml\n${"b".repeat(64)} zones/org\n`],
    pieces: ["\n", "a", " ", "../"],
    read: asText(parseTree),
  },
  "record data of the API": {
    samples: ['"a;b" "c\\034"', "10 mail.example.org", '1 . alpn="h2,h3" port=8', "\\# 2 0161"],
    pieces: [" ", '"', "\\", ";", "(", "a.", "1"],
    read: asText((text) => [Type.TXT, Type.MX, Type.HTTPS].map((one) => readRecordData(one, text))),
  },
  "targets and credentials of HTTP": {
    samples: ["/dns-query?a=b&dns=AAABAAABAAAAAAAAAWEAAAEAAQ", "Bearer abc=", "Basic YTpi"],
    pieces: ["&", "dns=", "%", "=", " ", "A"],
    size: 16_384,
    read: asText((target) => [
      readHttpsQueryHead({ method: "GET", target, contentType: "" }, "/dns-query"),
      parseAuthorizationToken(target),
    ]),
  },
  "names, addresses, times and other single values": {
    samples: [
      "a\\046b.example.",
      "[2001:db8::1]:53",
      "192.0.2.0/24",
      "1h30m",
      "5%/min",
      "pop:fra",
      "EU/DE/BE",
      "2026-12-20 14:02+01:00",
      "mon-fri 08:00-18:00",
    ],
    pieces: ["1", "1h", ":", ".", "/", " ", "-", ",", "a"],
    read: asText((text) => [
      nameFromText(text),
      parseLoggedAddress(text),
      parsePrefix(text),
      parseListen(text),
      parseServer(text, 53),
      parseDuration(text),
      parseRate(text),
      parseSubject(text),
      parseLocation(text),
      parseMoment(text),
      parseWeekly(text),
    ]),
  },
  "configurations of BIND": {
    samples: [
      'acl a { 10/8; }; zone "a.example" { type primary; file "a"; allow-transfer { a; }; };\n',
    ],
    pieces: ["{", '"', "/*", "a;", "!", " "],
    read: importing(importBind),
  },
  "configurations of Knot": {
    samples: ['zone:\n  - domain: a.example\n    file: "%s.zone"\n    acl: [ a, b ]\n'],
    pieces: ["[", '"', "- ", "\n", "a,", " "],
    read: importing(importKnot),
  },
  "configurations of NSD": {
    samples: ['zone:\n  name: a.example\n  zonefile: "%s"\n  provide-xfr: 10.0.0.0/8 NOKEY\n'],
    pieces: ["%s", '"', "#", "\n", "a:", " "],
    read: importing(importNsd),
  },
  "configurations of gdnsd": {
    samples: [
      'options => { listen => [ "127.0.0.1" ] }\nplugins => { multifo => { a => { b => 192.0.2.1 } } }\n',
    ],
    pieces: ["{ a => ", "[", '"', "\\", "a,", " "],
    read: importing(importGdnsd),
  },
};
