// SPDX-License-Identifier: Apache-2.0
/** Configurations and requests that are put to the last release, and to the present program (replay.ts). */
import { type Sections, zoneText } from "../daemon.ts";

export interface Step {
  /** Unique in its scene. */
  readonly title: string;
  readonly request?: { readonly method: string; readonly path: string; readonly body?: object };
  /** "name type", and a client subnet if there is one. They are asked after the request. */
  readonly questions: readonly string[];
}

export interface Scene {
  readonly name: string;
  readonly sections: Sections;
  readonly files: Readonly<Record<string, string>>;
  readonly steps: readonly Step[];
}

const asks = (...questions: readonly string[]): Step[] =>
  questions.map((one) => ({ title: one, questions: [one] }));

const steering = {
  pops: {
    fra: { latitude: 50.11, longitude: 8.68, country: "DE" },
    iad: { latitude: 38.95, longitude: -77.45, country: "US" },
  },
  pools: {
    web: {
      endpoints: {
        fra1: { pop: "fra", v4: "192.0.2.1", v6: "2001:db8::1" },
        iad1: { pop: "iad", v4: "198.51.100.1" },
        iad2: { pop: "iad", v4: "198.51.100.2" },
      },
    },
    rented: { endpoints: { cdn: { pop: "iad", target: "edge.cdn.example" } } },
  },
  maps: { world: { default: "EU" } },
  policies: {
    near: { map: "world", pool: "web", order: "nearest", picker: "all" },
    rented: { map: "world", pool: "rented" },
  },
};

const BY_CNAME = { policy: "rented", types: ["CNAME"] };

const files: Scene = {
  name: "files",
  sections: {
    ...steering,
    zones: { "a.test": { file: "a.zone", steer: { www: "near", cdn: BY_CNAME } } },
  },
  files: {
    "a.zone": zoneText(
      1,
      ...["@ MX 10 mail", "mail 1h A 192.0.2.25", "alias CNAME mail", "*.wild A 192.0.2.7"],
      ...["a.b.deep A 192.0.2.8", "sub NS ns.sub", "ns.sub A 192.0.2.53", "x.sub TXT hidden"],
      ...['txt TXT "a;b" c\\032d "\\"e\\""', "moved DNAME b.test.", '@ CAA 0 issue "ca.example"'],
      ...["_sip._tcp SRV 0 5 5060 mail", "svc HTTPS 1 . alpn=h2 port=8443"],
      ...["private TYPE65400 \\# 2 abcd", "zero TYPE65401 \\# 1 00", "odd TYPE65401 \\# 2 c00c"],
    ),
  },
  steps: [
    ...asks("a.test SOA", "a.test NS", "a.test MX", "a.test CAA", "MAIL.a.test A", "b.test A"),
    ...asks("mail.a.test AAAA", "alias.a.test A", "x.wild.a.test A", "b.deep.a.test A"),
    ...asks("none.a.test A", "x.sub.a.test TXT", "txt.a.test TXT", "x.moved.a.test A"),
    ...asks("_sip._tcp.a.test SRV", "svc.a.test HTTPS", "private.a.test TYPE65400"),
    ...asks("odd.a.test TYPE65401", "www.a.test A", "www.a.test AAAA", "cdn.a.test A"),
    ...asks("www.a.test A 85.0.0.0/24", "www.a.test A 8.8.8.0/24", "www.a.test MX"),
    ...asks("zero.a.test TYPE65401", "zero.a.test A"),
  ],
};

const RECORDS = "/api/v1/zones/a.test/records";

function put(name: string, type: string, ...data: readonly string[]): Step {
  const path = `${RECORDS}/${encodeURIComponent(`${name}.a.test`)}/${type}`;
  return {
    title: `PUT ${name} ${type} ${data.join(" | ")}`,
    request: { method: "PUT", path, body: { ttl: 60, data } },
    questions: [`${name}.a.test ${type}`],
  };
}

/** Each change is "name type ttl", and its data. */
function batch(...lines: readonly string[]): Step {
  const changes = lines.map((line) => {
    const [name, type, ttl, ...data] = line.split(" ");
    return { name: `${name}.a.test`, type, ttl: Number(ttl), data };
  });
  return {
    title: `POST ${lines.join(" | ")}`,
    request: { method: "POST", path: RECORDS, body: { changes } },
    questions: [...new Set(changes.map(({ name, type }) => `${name} ${type}`))],
  };
}

const send = (method: string, path: string, body: object | null, ...questions: string[]): Step => ({
  title: `${method} ${path} ${JSON.stringify(body)}`,
  request: { method, path, ...(body && { body }) },
  questions,
});

const requests: Scene = {
  name: "requests",
  sections: {
    ...steering,
    zones: {
      "a.test": { file: "a.zone", steer: { www: "near", cdn: BY_CNAME } },
      "own.a.test": { file: "own.zone" },
    },
  },
  files: {
    "a.zone": zoneText(1, "old A 192.0.2.9", "sub NS ns.b.test.", "alias CNAME old"),
    "own.zone": zoneText(1),
  },
  steps: [
    ...["v=DMARC1\\;p=reject", "v=spf1\\032-all", "a\\\\b", 'a\\"b', "\\195\\188"].map((text, i) =>
      put(`escape${i}`, "TXT", text),
    ),
    ...["v=DMARC1; p=reject", "v=spf1 mx -all", "C:\\", "a\\999", "a\\1b", "(a", "", "ü"].map(
      (text, i) => put(`plain${i}`, "TXT", text),
    ),
    ...['"a; b" "c"', '"a\\;b"', '"a" ; why', "\\# 2 0161", "x".repeat(300), "a\ud800"].map(
      (text, i) => put(`text${i}`, "TXT", text),
    ),
    put("a", "A", "192.0.2.1", "192.0.2.2", "192.0.2.1"),
    put("office", "A", "192.0.2.1 ; office"),
    put("brackets", "MX", "( 10\n mail.a.test )"),
    put("ptr", "PTR", "localhost"),
    put("mx", "MX", "10 mail"),
    put("null", "MX", "0 ."),
    put("at", "MX", "10 @"),
    put("label", "MX", "10 @.a.test."),
    put("@", "A", "192.0.2.3"),
    put("idn", "MX", "10 bücher.example"),
    put("bücher", "A", "192.0.2.4"),
    put("caa", "CAA", "0 issue ca.example; validationmethods=dns-01"),
    put("same", "CNAME", "b.test.", "b.test"),
    put("two", "CNAME", "b.test.", "c.test."),
    put("x.sub", "TXT", "below"),
    put("app.own", "A", "192.0.2.5"),
    put("alias", "A", "192.0.2.6"),
    put("bad", "A", "192.0.2.300"),
    put("private", "TYPE65400", "\\# 1 00"),
    put("zero", "TYPE65401", "\\# 1 00"),
    put("zero", "A", "192.0.2.7"),
    batch("both A 60 192.0.2.1", "both A 60 192.0.2.2"),
    batch("ttl A 60 192.0.2.1", "ttl A 120 192.0.2.2"),
    batch("again A 60", "again A 60 192.0.2.1"),
    batch("gone A 60 192.0.2.1", "gone A 60"),
    batch("alias A 60 192.0.2.6", "alias CNAME 60"),
    send("DELETE", `${RECORDS}/old.a.test/A`, null, "old.a.test A"),
    send("DELETE", `${RECORDS}/never.a.test/A`, null),
    send("PUT", "/api/v1/zones/b.test/records/b.test/A", { ttl: 1, data: ["192.0.2.1"] }),
    send("GET", `${RECORDS}?name=a.a.test`, null),
  ],
};

const store: Scene = {
  name: "store",
  sections: {
    ...steering,
    policies: { ...steering.policies, one: { map: "world", pool: "web", picker: "name" } },
    zoneTemplate: { nameservers: ["ns1.a.test"], contact: "hostmaster@a.test" },
    zones: { "a.test": { file: "a.zone", steer: { www: "near", cdn: BY_CNAME, one: "one" } } },
  },
  files: { "a.zone": zoneText(1, "@ ALIAS www", "host A 192.0.2.9", "named ANAME host") },
  steps: [
    ...asks("a.test A", "a.test A 8.8.8.0/24", "named.a.test A", "one.a.test A 8.8.8.0/24"),
    put("api", "ALIAS", "host.a.test"),
    ...asks("api.a.test A"),
    send("POST", `${RECORDS}/host.a.test/A/add`, { data: ["192.0.2.10"] }, "host.a.test A"),
    send("POST", `${RECORDS}/host.a.test/A/remove`, { data: ["192.0.2.9"] }, "host.a.test A"),
    send("POST", `${RECORDS}/mx.a.test/MX/add`, { data: ["10 mail"] }, "mx.a.test MX"),
    send("PUT", `${RECORDS}/dry.a.test/A?dryRun=true`, { data: ["192.0.2.1"] }, "dry.a.test A"),
    send("PUT", `${RECORDS}/ttl.a.test/A`, { data: ["192.0.2.1"] }, "ttl.a.test A"),
    send("POST", "/api/v1/zones", { zone: "b.test", text: "www A 192.0.2.1" }, "www.b.test A"),
    send("DELETE", "/api/v1/zones/b.test", null, "www.b.test A"),
  ],
};

export const SCENES: readonly Scene[] = [files, requests, store];
