// SPDX-License-Identifier: Apache-2.0
/**
 * A sample call of each command and route, in the order in which they are made.
 *
 * A request is `METHOD path body`, where a path without `/` lies below `/api/v1`. Any other line is a command.
 * A function gets the reply to the request before it. The names are those of site.ts.
 */
import { hash } from "node:crypto";
import { LINK_FRAGMENT } from "../../src/base/common/api.ts";
import { FEEDS, ZONE_TEXT } from "./site.ts";

// biome-ignore lint/suspicious/noExplicitAny: each reply has its own form
export type Call = string | ((reply: any) => string);

const lines = (text: string): string[] => text.trim().split(/\s*\n\s*/);
const json = JSON.stringify;

const ZONE = "zones/bench.example";
const ENDPOINT = "resources/endpoints/edge0/new";
const CHALLENGE = json({ fqdn: "_acme-challenge.bench.example", value: "a".repeat(43) });

/** A follower takes these too. */
export const AT_ANY_SERVER: readonly Call[] = [
  ...lines(`
    GET /metrics
    GET /healthz
    GET /readyz
    GET status
    GET busiest
    GET forced
    GET acme
    GET endpoints
    GET verdicts
    GET learning
    GET latencies/targets?policy=learned&client=80.128.0.1
    GET latencies
    GET reachability
    GET resources
    GET resources/policies/n1
    GET resources/endpoints/edge0/p2-4
    GET fleet
    GET revisions
    GET databases
    GET sources
    GET lookups
    GET aliases
    GET zones
    GET zone-search?find=bench
    GET ${ZONE}
    GET ${ZONE}/file
    GET ${ZONE}/steered
    GET ${ZONE}/transfers
    GET ${ZONE}/records
    GET ${ZONE}/records/h0.bench.example/A
    GET ${ZONE}/search?find=n1
    GET ${ZONE}/version
    GET ${ZONE}/settings
    GET changes
    GET tokens
    GET dnssec
    GET zones/keys.example/dnssec
    GET explain?name=n0.bench.example&client=80.128.0.1
    GET steered-names?find=n1
    GET select?name=n0.bench.example&client=80.128.0.1
    GET redirect?name=n0.bench.example&client=80.128.0.1
    GET pops
    GET policies
    GET policies/n0/destinations
    GET history
    GET traffic
    GET steering/policies
    GET steering/policies/n0
    GET steering/pools
    GET steering/pools/edge0
    GET troubles
    GET upgrade
    GET caller
    GET transitions
    GET audit
    POST export
    POST load?endpoint=pushed/a&load=5
    POST latencies?client=80.128.0.1 {"latencies":[{"pop":"p0","ms":200}]}
    POST resources/parse {"yaml":"pool: edge0"}
    POST acme/present ${CHALLENGE}
    POST acme/cleanup ${CHALLENGE}
    POST verdicts/monitor {"verdicts":[{"subject":"pushed/a","state":"up"}]}
    POST learning/relearn {"policy":"learned"}
    POST ${ZONE}/notify
    POST zones/secondary.example/refresh
    POST zones/secondary.example/retransfer
    POST reload
    POST links`),
  ({ url }) => `POST sessions ${json({ secret: url.split(LINK_FRAGMENT)[1] })}`,
  "GET sessions",
  ([{ id }]) => `DELETE sessions/${id}`,
  ...lines(`
    status
    troubles
    zones
    zone status bench.example
    zone dump bench.example
    zone diff plain.example zone
    zone settings bench.example
    zone notify bench.example
    zone refresh secondary.example
    zone retransfer secondary.example
    explain n0.bench.example --client 80.128.0.1
    select n0.bench.example --client 80.128.0.1
    acme list
    database list
    endpoints
    endpoint show
    pool show
    policy show
    steer show
    resource show pops
    resource changes
    history
    fleet
    transitions
    audit
    reload
    verdict list
    learning
    sources
    record list bench.example
    record get bench.example h0 A
    changes
    token list
    console
    session list
    dnssec status
    dnssec ds keys.example
    dnssec export keys.example
    export exported --force`),
];

export const AT_A_VOTER: readonly Call[] = [
  ...lines(`
    version
    help all
    completion bash
    check --config azimuth.yaml
    test --config azimuth.yaml --file expect.yaml
    compile --config unsigned.yaml --output table.azimuth
    what-if next.yaml --config azimuth.yaml
    zone check plain.example zone --config azimuth.yaml
    import bind named.conf
    source try listed --config azimuth.yaml
    revision
    backup backup.tar.gz

    apply next.yaml --yes --staged --stages 5,30,60,100
    rollout
    rollout promote
    GET rollout
    POST rollout/preview
    POST rollout {"force":true}
    rollout abort
    GET revisions/2`),
  ({ files }) => `GET revisions/files/${files[0].digest}`,
  "GET revisions/2",
  ({ files }) => `POST revisions/preview ${json({ files })}`,
  "GET revisions/2",
  ({ files }) => `POST revisions ${json({ files, staged: {} })}`,
  ...lines(`
    DELETE rollout
    PUT revisions/files/${hash("sha256", "x")} {"size":1,"offset":0,"data":"eA=="}
    apply next.yaml --yes
    GET revisions/4/changes
    GET revisions/4/diff
    diff 4
    GET revisions/1/rollback
    POST revisions/1/rollback {}
    rollback 4 --yes

    POST forced/drain?subject=p1
    POST forced/undrain?subject=p1
    POST forced/down?subject=p1
    POST forced/up?subject=p1
    POST forced/auto?subject=p1
    POST forced/resume?subject=p1
    drain p1
    undrain p1
    force down p1
    force up p1
    force auto p1
    resume p1

    PUT ${ENDPOINT} {"value":{"pop":"p0","v4":"127.1.0.101"}}
    PATCH ${ENDPOINT} {"set":{"weight":7}}
    DELETE ${ENDPOINT}
    PUT resources/policies/new {"value":{"pool":"edge0"}}
    PATCH resources/policies/new {"set":{"ttlSecs":77}}
    DELETE resources/policies/new
    POST resources {"changes":[{"kind":"policies","id":"n1","set":{"ttlSecs":77}}]}
    POST steered-names {"name":"new.bench.example","pool":"edge0"}
    POST machines {"pool":"edge0","addresses":[{"address":"127.1.0.102","place":"p0"}]}
    PUT machines/127.1.0.102 {"addresses":[{"address":"127.1.0.103"}]}
    DELETE machines/127.1.0.103
    endpoint add edge0/new pop=p0 v4=127.1.0.101 --yes
    endpoint replace 127.1.0.101 127.1.0.102 --yes
    endpoint remove 127.1.0.102 --yes
    endpoint set edge0/p2-4 weight=7 --yes
    endpoint reset edge0/p2-4 --yes
    pool add new --file pool.yaml --yes
    pool remove new --yes
    pool set edge0 minUpRatio=0.4 --yes
    pool reset edge0 --yes
    policy add new pool=edge0 --yes
    policy remove new --yes
    policy set n2 ttlSecs=77 --yes
    policy reset n2 --yes
    steer add other.bench.example --pool edge0 --yes
    steer remove other.bench.example --yes
    steer set n2.bench.example policy=n1 --yes
    steer reset n2.bench.example --yes
    resource add pops new latitude=52 longitude=5 --yes
    resource remove pops new --yes
    resource set pops p1 latitude=10 --yes
    resource reset pops p1 --yes
    resource apply changes.yaml --yes

    POST zones ${json({ zone: "new.example", text: ZONE_TEXT })}
    POST zones/new.example/import ${json({ text: `${ZONE_TEXT}new A 192.0.2.9` })}
    PUT zones/new.example/settings {"settings":{"allowTransfer":["127.0.0.1"]}}
    POST zones/new.example/settings {"settings":{"allowTransfer":["127.0.0.2"]}}
    DELETE zones/new.example?force=true
    zone add new.example --file zone
    zone import new.example next.zone
    zone set new.example --allow-transfer 127.0.0.1
    zone remove new.example --yes --force
    PUT ${ZONE}/records/h1.bench.example/A {"ttl":60,"data":["192.0.2.1"]}
    POST ${ZONE}/records/h1.bench.example/A/add {"data":["192.0.2.2"]}
    POST ${ZONE}/records/h1.bench.example/A/remove {"data":["192.0.2.2"]}
    DELETE ${ZONE}/records/h1.bench.example/A
    POST ${ZONE}/records {"changes":[{"name":"h1.bench.example","type":"A","ttl":60,"data":["192.0.2.3"]}]}
    GET changes`),
  ([{ id }]) => `POST changes/${id}/undo`,
  ...lines(`
    record set bench.example h2 A 192.0.2.1
    record add bench.example h2 A 192.0.2.2
    record remove bench.example h2 A 192.0.2.2
    undo --yes
    acme add bench.example ${"a".repeat(43)}
    acme remove bench.example ${"a".repeat(43)}
    POST ${ZONE}/reload
    POST ${ZONE}/flush
    zone reload bench.example
    zone flush bench.example

    PUT databases/feed?force=true&sha256=${hash("sha256", FEEDS[1])} ${FEEDS[1]}
    POST databases/feed/rollback
    verdict send monitor down pushed/a
    relearn learned
    POST sources/listed/accept
    source accept listed
    POST tokens {"name":"one","role":"read"}
    DELETE tokens/one
    token add two --role read
    token revoke two
    DELETE users/alice/sessions
    session end alice
    POST zones/keys.example/dnssec/confirm {"ds":"seen"}
    POST zones/keys.example/dnssec/roll {"key":"zsk"}
    POST zones/keys.example/dnssec/abort
    dnssec roll keys.example zsk
    dnssec abort keys.example
    POST dnssec/clock
    dnssec confirm clock
    POST dnssec/absent {"server":"primary"}`),
];

/** These only wait for a route above, which takes too long on the large CDN to be called again. */
export const AT_THE_SMALL_SERVER: readonly Call[] = [
  "database put feed new-feed.csv --force",
  "database rollback feed",
];

/** The names of the other commands and the ids of the other routes, by the reason for leaving them out. */
export const LEFT_OUT: Readonly<Record<string, string>> = {
  "never ends": "serve, agent, announce, top",
  "changes the system": "init, join, install-service, install-agent, xdp, move",
  "ends the server, or needs it stopped": "stop, upgrade, restore, fleet recover",
  "needs a vendor's download": "database update, updateDatabase",
  "needs a routing daemon": "reportAnycast",
  "needs a cluster that `init` has made": "invite",
  "needs a second voter": "fleet add, fleet remove, addServer, removeServer",
  "needs the keys of another signer": "dnssec import, dnssec forget, importKeys, forgetKeys",
  "has a benchmark of its own": "compare",
};
