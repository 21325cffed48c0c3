// SPDX-License-Identifier: Apache-2.0
/** The zone a.test as each provider exports it, and what has to come of that. */

export interface SampleExport {
  readonly format: string;
  readonly text: string;
  /** All but SOA and NS, without the class and with `.a.test.` cut from the owner. */
  readonly records: readonly string[];
  /** Each matches a line `reason: record`. */
  readonly notes: readonly RegExp[];
}

const NUMBERS = "7 7200 1800 1209600 300";
const soa = (names: string) => `3600 IN SOA ${names} ${NUMBERS}`;
const lines = (...all: string[]) => `${all.join("\n")}\n`;

export const route53Set = (name: string, Type: string, Value: string, more = {}) => {
  return { Name: `${name}a.test.`, Type, TTL: 60, ResourceRecords: [{ Value }], ...more };
};
export const route53Alias = (name: string, Type: string, DNSName: string, more = {}) => {
  const AliasTarget = { HostedZoneId: "Z1", DNSName, EvaluateTargetHealth: false };
  return { Name: `${name}a.test.`, Type, AliasTarget, ...more };
};
export const route53List = (...sets: object[]): string => {
  const head = [
    route53Set("", "NS", "ns-1.awsdns-00.example."),
    route53Set("", "SOA", `ns-1.awsdns-00.example. hostmaster.example.com. ${NUMBERS}`),
  ];
  return JSON.stringify({ ResourceRecordSets: [...head, ...sets] }, null, 2);
};

const googleSet = (name: string, type: string, rest: string) =>
  `---\nkind: dns#resourceRecordSet\nname: ${name}a.test.\n${rest}\nttl: 60\ntype: ${type}`;

const ROUTED = ["fo 60 A 192.0.2.1", "w 60 A 192.0.2.3"];
const ROUTED_NOTES = [
  /azimuth import route53.*: fo\.a\.test\. A 192\.0\.2\.1 \(failover\)/,
  /azimuth import route53.*: w\.a\.test\. A 192\.0\.2\.3 \(weighted\)/,
  /^Left out.*: fo\.a\.test\. A 192\.0\.2\.2/,
  /^Left out.*: w\.a\.test\. A 192\.0\.2\.4/,
];

export const EXPORTS = {
  route53: {
    format: "Route 53 (JSON)",
    text: route53List(
      route53Alias("", "A", "lb.b.test."),
      route53Alias("", "AAAA", "lb.b.test."),
      route53Alias("lost.", "A", "gone.a.test."),
      route53Alias("one.", "A", "two.a.test."),
      route53Alias("two.", "A", "one.a.test."),
      route53Alias("wild.", "A", "x.c.a.test."),
      route53Set("\\052.c.", "CNAME", "c.b.test"),
      route53Set("t.", "TXT", '"a\\100b; c"'),
      route53Set("fo.", "A", "192.0.2.2", { SetIdentifier: "b", Failover: "SECONDARY" }),
      route53Set("fo.", "A", "192.0.2.1", { SetIdentifier: "a", Failover: "PRIMARY" }),
      route53Set("w.", "A", "192.0.2.3", { SetIdentifier: "a", Weight: 100 }),
      route53Set("w.", "A", "192.0.2.4", { SetIdentifier: "b", Weight: 0 }),
    ),
    records: [
      "@ 60 ALIAS lb.b.test.",
      "lost 60 ALIAS gone.a.test.",
      "wild 60 ALIAS x.c.a.test.",
      "*.c 60 CNAME c.b.test.",
      't 60 TXT "a@b; c"',
      ...ROUTED,
    ],
    notes: [
      ...ROUTED_NOTES,
      /^Left out.*loop: one\.a\.test\. A/,
      /become ALIAS.*: wild\.a\.test\. A/,
      /lacks their target: lost\.a\.test\. A alias/,
      /become ALIAS.*: a\.test\. AAAA alias lb\.b\.test\./,
    ],
  },
  cli53: {
    format: "Route 53 (cli53)",
    text: lines(
      "$ORIGIN a.test.",
      `@\t${soa("ns-1.awsdns-00.example. hostmaster.example.com.")}`,
      "@\t172800\tIN\tNS\tns-1.awsdns-00.example.",
      "@\t86400\tAWS\tALIAS\tA lb.b.test. Z1 false",
      "@\t86400\tAWS\tALIAS\tAAAA lb.b.test. Z1 false",
      "app\t86400\tAWS\tALIAS\tA fo $self false",
      'fo\t60\tIN\tA\t192.0.2.1 ; AWS routing="FAILOVER" failover="PRIMARY" identifier="a"',
      'fo\t60\tIN\tA\t192.0.2.2 ; AWS routing="FAILOVER" failover="SECONDARY" identifier="b"',
      'w\t60\tIN\tA\t192.0.2.3 ; AWS routing="WEIGHTED" weight=100 identifier="a"',
      'w\t60\tIN\tA\t192.0.2.4 ; AWS routing="WEIGHTED" weight=0 identifier="b"',
    ),
    records: ["@ 60 ALIAS lb.b.test.", "app 60 ALIAS fo.a.test.", ...ROUTED],
    notes: ROUTED_NOTES,
  },
  cloudflare: {
    format: "Cloudflare",
    text: lines(
      ";; Domain:     a.test.",
      `a.test\t${soa("x.ns.cloudflare.com. dns.cloudflare.com.")}`,
      "a.test.\t86400\tIN\tNS\tx.ns.cloudflare.com.",
      "a.test.\t1\tIN\tCNAME\tcdn.b.test. ; cf_tags=cf-proxied:true",
      "w.a.test.\t1\tIN\tCNAME\ta.test. ; cf_tags=cf-proxied:false",
      "m.a.test.\t120\tIN\tCNAME\tcdn.b.test.",
      'm.a.test.\t120\tIN\tTXT\t"a;b"',
    ),
    records: [
      "@ 300 ALIAS cdn.b.test.",
      "w 300 CNAME a.test.",
      "m 120 ALIAS cdn.b.test.",
      'm 120 TXT "a;b"',
    ],
    notes: [
      /final dot: a\.test SOA/,
      /Auto.*: w\.a\.test\./,
      /proxy.*: a\.test\. CNAME/,
      /ALIAS.*: m\.a/,
    ],
  },
  azure: {
    format: "Azure",
    text: lines(
      "; \tExported zone file from Azure DNS",
      "$TTL 300",
      "$ORIGIN a.test",
      "@ 3600 IN SOA ns1-01.azure-dns.com. azuredns-hostmaster.microsoft.com (",
      "  7 ; serial",
      "  7200 1800 1209600 300 )",
      "  172800 IN NS ns1-01.azure-dns.com.",
      "shop 60 AZURE ALIAS A /subscriptions/1/resourceGroups/g/publicIPAddresses/ip",
      '     60 IN TXT "shop"',
      "www 60 IN CNAME app.b.test",
    ),
    records: ['shop 60 TXT "shop"', "www 60 CNAME app.b.test."],
    notes: [/final dot: \$ORIGIN a\.test/, /^Left out.*: shop ALIAS A \/sub/, /dot: www CNAME/],
  },
  godaddy: {
    format: "GoDaddy",
    text: lines(
      "$ORIGIN a.test.",
      `@\t${soa("ns01.domaincontrol.com. dns.jomax.net.")}`,
      "@\t3600\t IN \tNS\tns01.domaincontrol.com.",
      "@\t600\t IN \tA\tParked",
      "_sip._tls.@\t3600\t IN \tSRV\t100\t1\t443\tsip.b.test.",
      "www\t3600\t IN \tCNAME\t@",
    ),
    records: ["_sip._tls 3600 SRV 100 1 443 sip.b.test.", "www 3600 CNAME a.test."],
    notes: [/: _sip\._tls\.@ SRV/, /^Left out.*: @ A Parked/],
  },
  dnsimple: {
    format: "DNSimple",
    text: lines(
      "$ORIGIN a.test.",
      "$TTL 1h",
      `a.test. ${soa("ns1.dnsimple.com. admin.dnsimple.com.")}`,
      "a.test. 3600 IN NS ns1.dnsimple.com.",
      "; a.test. 3600 IN ALIAS app.b.test.",
      "; go.a.test. 3600 IN URL https://b.test/",
    ),
    records: ["@ 3600 ALIAS app.b.test."],
    notes: [/imported: a\.test\. ALIAS/, /^Left out.*: go\.a\.test\. URL/],
  },
  googleZone: {
    format: "Google Cloud DNS (zone file)",
    text: lines(
      "a.test. 21600 IN NS ns-cloud-a1.googledomains.com.",
      `a.test. ${soa("ns-cloud-a1.googledomains.com. cloud-dns-hostmaster.google.com.")}`,
      "www.a.test. 60 IN A 192.0.2.1",
    ),
    records: ["www 60 A 192.0.2.1"],
    notes: [/lack ALIAS records and routing policies/],
  },
  google: {
    format: "Google Cloud DNS (YAML)",
    text: lines(
      googleSet("", "NS", "rrdatas:\n- ns.b.test."),
      googleSet("", "SOA", `rrdatas:\n- ns.b.test. h.b.test. ${NUMBERS}`),
      googleSet("", "TXT", `rrdatas:\n- '"a" "b"'`),
      googleSet(
        "w.",
        "A",
        "routingPolicy:\n  wrr:\n    items:\n    - {weight: 0.0, rrdatas: [192.0.2.4]}\n    - {weight: 1.0, rrdatas: [192.0.2.3]}",
      ),
      googleSet(
        "fo.",
        "A",
        "routingPolicy:\n  primaryBackup:\n    primaryTargets: {externalEndpoints: [192.0.2.1]}\n    backupGeoTargets: {items: [{location: us-east1, rrdatas: [192.0.2.2]}]}",
      ),
    ),
    records: ['@ 60 TXT "a" "b"', ...ROUTED],
    notes: [/^Routing.*: w\.a\.test\. A 192\.0\.2\.3/, /^Left out.*: fo\.a\.test\. A 192\.0\.2\.2/],
  },
  octodns: {
    format: "octoDNS",
    text: `---
? ''
: - {type: NS, values: [ns.b.test.]}
  - type: MX
    values: [{exchange: mx.b.test., preference: 10}, {value: old.b.test., priority: 20}]
  - {type: CAA, value: {tag: issue, value: ca.b.test}}
  - {type: HTTPS, value: {svcpriority: 1, targetname: ., svcparams: {alpn: [h2, h3]}}}
010: &same
  {type: TXT, ttl: 60, value: 'v=DKIM1\\; "k"'}
no: *same
off: {type: A, value: 192.0.2.9, octodns: {ignored: true}}
go: {type: URLFWD, value: {path: /, target: "https://b.test"}}
fo:
  type: A
  ttl: 60
  value: 192.0.2.2
  dynamic:
    pools:
      main: {fallback: spare, values: [{value: 192.0.2.1}]}
      spare: {values: [{value: 192.0.2.2}]}
    rules: [{pool: main}]
`,
    records: [
      '@ 3600 CAA 0 issue "ca.b.test"',
      '@ 3600 HTTPS 1 . alpn="h2,h3"',
      "@ 3600 MX 10 mx.b.test.",
      "@ 3600 MX 20 old.b.test.",
      '010 60 TXT "v=DKIM1; \\"k\\""',
      'no 60 TXT "v=DKIM1; \\"k\\""',
      "fo 60 A 192.0.2.1",
    ],
    notes: [/ignores them: off A/, /provider: go URLFWD/, /^Left out.*: fo A 192\.0\.2\.2/],
  },
  tinydns: {
    format: "tinydns",
    text: lines(
      "# all zones",
      ".a.test:192.0.2.53:a",
      "=www.a.test:192.0.2.1:60",
      "-www.a.test:192.0.2.2:60",
      "%in:192.168",
      "+www.a.test:192.168.0.1:60::in",
      "+old.a.test:192.0.2.3:0:4000000038af1379",
      "@a.test::mx.b.test:10",
      "'a.test:v=spf1 ip6\\0722001\\072db8\\072\\0721:60",
      "Cftp.a.test:www.a.test",
      "3www.a.test:20010db8000000000000000000000001:60",
      ":_s._tcp.a.test:33:\\000\\001\\000\\002\\000\\120\\001b\\004test\\000:60",
      "+www.b.test:192.0.2.4",
    ),
    records: [
      "@ 86400 MX 10 mx.b.test.",
      '@ 60 TXT "v=spf1 ip6:2001:db8::1"',
      "_s._tcp 60 SRV 1 2 80 b.test.",
      "a.ns 259200 A 192.0.2.53",
      "ftp 86400 CNAME www.a.test.",
      "www 60 A 192.0.2.1",
      "www 60 AAAA 2001:db8::1",
    ],
    notes: [
      /disabled: www\.a\.test\. A 192\.0\.2\.2/,
      /location.*192\.168\.0\.1/,
      /have expired: old/,
      /other zones.*2/,
    ],
  },
  powerdns: {
    format: "PowerDNS (JSON)",
    text: JSON.stringify({
      rrsets: [
        {
          name: "a.test.",
          type: "SOA",
          ttl: 60,
          records: [{ content: `ns.b.test. h.b.test. ${NUMBERS}` }],
        },
        { name: "a.test.", type: "NS", ttl: 60, records: [{ content: "ns.b.test." }] },
        {
          name: "www.a.test.",
          type: "A",
          ttl: 60,
          records: [{ content: "192.0.2.1" }, { content: "192.0.2.2", disabled: true }],
        },
      ],
    }),
    records: ["www 60 A 192.0.2.1"],
    notes: [/disabled: www\.a\.test\. A 192\.0\.2\.2/],
  },
} satisfies Record<string, SampleExport>;

/** Lines of a zone file in the form of `records`, sorted. */
export function shortRecords(all: readonly string[]): string[] {
  return all
    .filter((line) => line !== "" && !/^a\.test\. \d+ IN (SOA|NS) /.test(line))
    .map((line) => line.replace(/^a\.test\./, "@").replace(/(?:\.a\.test\.)?( \d+) IN/, "$1"))
    .sort();
}
