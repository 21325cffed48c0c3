// SPDX-License-Identifier: Apache-2.0
/** The review of one server against its real answers, and the questions of a terminal. */
import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { test } from "node:test";
import fc from "fast-check";
import { parseDocument } from "yaml";
import { Rcode } from "../../src/dns/protocol/iana.ts";
import { createSite, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { requesterOf, tokensOf } from "../support/limited.ts";
import { longTest } from "../support/long.ts";
import { freePort } from "../support/ports.ts";
import { runVerb, runVerbAt } from "../support/verbs.ts";
import { startAliasResolver } from "../support/zones/alias-resolver.ts";

const DATA = { A: "192.0.2.1", AAAA: "2001:db8::1", TXT: '"text"' };
const TYPES = Object.keys(DATA);
const LABELS = ["a", "b", "c"];
const nameOf = (label: string): string => `${label}.example.org.`;

const sections = (steer = {}) => ({
  node: { watch: false },
  pops: { fra: { latitude: 50, longitude: 8 } },
  maps: { world: { default: "EU" } },
  pools: {
    four: { endpoints: { f1: { pop: "fra", v4: "198.51.100.1" } } },
    both: { endpoints: { f1: { pop: "fra", v4: "198.51.100.1", v6: "2001:db8::51" } } },
  },
  policies: { four: { pool: "four" }, both: { pool: "both" } },
  zones: { "example.org": { file: "zone", steer }, "api.example": { file: "api" } },
});

test("the review on a single server matches its real answers", async (t) => {
  const site = createSite(t, sections());
  for (const file of ["zone", "api"]) site.write(file, zoneText(1));
  const server = await startTestDaemon(site);
  const run = async (words: string): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...words.split(" "));
    assert.equal(code, 0, out + err);
    return out + err;
  };

  /** Makes a change, and compares its warnings with what clients get before and after it. */
  const compare = async (names: readonly string[], change: () => Promise<readonly string[]>) => {
    const answered = (name: string) =>
      Promise.all(
        TYPES.map(async (type) =>
          (await ask(server.v4, name, type)).some((one) => !one.endsWith(".")),
        ),
      );
    const before = await Promise.all(names.map(answered));
    const warnings = await change();
    for (const [i, name] of names.entries()) {
      const [had, has] = [before[i], await answered(name)];
      const says = (harm: RegExp) => warnings.some((one) => one.includes(name) && harm.test(one));
      const about = JSON.stringify({ name, had, has, warnings });
      const isGone = says(/no records are left/);
      for (const [at, family] of [/no IPv4 address/, /no IPv6 address/].entries())
        assert.equal(says(family) || (isGone && had[at]), had[at] && !has[at], about);
      if (isGone) assert.deepEqual([had.includes(true), has.includes(true)], [true, false], about);
      if (had.includes(true) && !has.includes(true)) assert.ok(says(/./), about);
    }
  };
  const reload = async () => (await server.api("/api/v1/reload", "POST")).body.warnings;
  const draws = <T>(each: fc.Arbitrary<T>) =>
    fc.sample(fc.array(each, { minLength: 3, maxLength: 3 }), { seed: 44, numRuns: 40 });

  await t.test("for edited files, the review lists exactly the answers that are lost", async () => {
    const name = fc.record({
      types: fc.subarray(TYPES),
      policy: fc.constantFrom("", "", "four", "both"),
    });
    for (const [serial, names] of draws(name).entries()) {
      const lines = names.flatMap(({ types, policy }, i) =>
        types
          .filter((type) => !policy || type === "TXT")
          .map((type) => `${LABELS[i]} ${type} ${DATA[type]}`),
      );
      const steer = names.flatMap(({ policy }, i) => (policy ? [[LABELS[i], policy]] : []));
      site.write("zone", zoneText(serial + 2, ...lines));
      site.configure(sections(Object.fromEntries(steer)));
      await compare(LABELS.map(nameOf), reload);
    }
  });

  await t.test(
    "for record changes by API, the review lists exactly the answers that are lost",
    async () => {
      const names = LABELS.map((label) => `${label}.api.example.`);
      for (const drawn of draws(fc.subarray(TYPES))) {
        const changes = names.flatMap((name, i) =>
          TYPES.map((type) => ({
            name,
            type,
            ttl: 60,
            data: drawn[i].includes(type) ? [DATA[type]] : [],
          })),
        );
        await compare(names, async () => {
          const { status, body } = await server.api("/api/v1/zones/api.example/records", "POST", {
            changes,
          });
          assert.equal(status, 200);
          return body.warnings ?? [];
        });
      }
    },
  );

  const targets = [
    "v4 A 192.0.2.4",
    "dual A 192.0.2.6",
    "dual AAAA ::6",
    "chain CNAME V4",
    "*.w A 192.0.2.4",
    "loop CNAME loop",
    "deep.x.y TXT x",
  ];
  const pointers = ["v4", "DUAL", "chain", "q.w", "loop"].map((one) => ({ CNAME: nameOf(one) }));
  const answers = [...pointers, { A: DATA.A }, { A: DATA.A, AAAA: DATA.AAAA }];

  await t.test("for edited files, the review follows CNAMEs within the zone", async () => {
    site.write("zone", zoneText(49, ...targets));
    await reload();
    for (const [serial, drawn] of draws(fc.constantFrom(...answers, "four", "both")).entries()) {
      const steer = drawn.flatMap((one, i) => (typeof one === "string" ? [[LABELS[i], one]] : []));
      const lines = drawn.flatMap((one, i) =>
        typeof one === "string"
          ? []
          : Object.entries(one).map((set) => `${LABELS[i]} ${set.join(" ")}`),
      );
      site.write("zone", zoneText(serial + 50, ...targets, ...lines));
      site.configure(sections(Object.fromEntries(steer)));
      await compare(LABELS.map(nameOf), reload);
    }
  });

  await t.test(
    "for API changes, the review covers CNAMEs and steering that replaces one",
    async () => {
      const names = ["d", "e", "f"].map(nameOf);
      const put = async (drawn) => {
        const changes = names.flatMap((name, i) =>
          ["A", "AAAA", "CNAME"].map((type) => ({
            name,
            type,
            ttl: 60,
            data: [drawn[i][type] ?? []].flat(),
          })),
        );
        const reply = await server.api("/api/v1/zones/example.org/records", "POST", { changes });
        assert.equal(reply.status, 200);
        return reply.body.warnings ?? [];
      };
      for (const drawn of [...draws(fc.constantFrom(...answers)), pointers])
        await compare(names, () => put(drawn));
      for (const name of names) {
        await compare([name], async () =>
          (await run(`steer add ${name} policy=four --replace`)).split("\n"),
        );
        await run(`steer remove ${name}`);
      }
    },
  );

  await t.test("steering only one type reports the loss of the other type", async () => {
    for (const record of [`CNAME ${nameOf("dual")}`, "AAAA ::6"]) {
      await run(`record set example.org g ${record}`);
      const words = `steer add ${nameOf("g")} policy=both types=[A] --replace`;
      await compare([nameOf("g")], async () => (await run(words)).split("\n"));
      await run(`steer remove ${nameOf("g")}`);
    }
  });

  await t.test("a target is reported as missing only if nothing answers for it", async () => {
    for (const record of ["CNAME deep.x.y", "CNAME p.q.w", "MX 1 q.w", "DNAME x.y", "CNAME no.y"]) {
      const [type, ...data] = record.split(" ");
      const text = await run(
        `record set example.org h ${type} ${nameOf(data.join("\t"))} --dry-run`,
      );
      assert.equal(/does not exist/.test(text), record === "CNAME no.y", text);
    }
  });

  await t.test(
    "in a large zone the review counts the lost names, also when the shards differ",
    async () => {
      const hosts = (count: number) => Array.from({ length: count }, (_, i) => `h${i} A 192.0.2.1`);
      site.configure(sections());
      for (const [serial, count, harm] of [
        [100, 5000, /./],
        [101, 4999, /h4999.example.org.: no records are left/],
        [
          102,
          10,
          /h10.example.org., h100.example.org., h1000.example.org. and 4986 more: no records/,
        ],
      ] as const) {
        site.write("zone", zoneText(serial, hosts(count).join("\n")));
        assert.match(await run("reload"), harm);
      }
    },
  );

  await t.test(
    "a new target is looked for in the unchanged parts of a large zone too",
    async () => {
      const hosts = Array.from({ length: 5000 }, (_, i) => `h${i} A 192.0.2.1`).join("\n");
      for (const [i, target] of ["h1", "h2", "h3", "h4", "none"].entries()) {
        site.write("zone", zoneText(200 + i, hosts, `www CNAME ${target}`));
        assert.equal(/does not exist/.test(await run("reload")), target === "none");
      }
    },
  );

  await t.test("a record change gets the new findings of check, but not the old ones", async () => {
    await run("record set api.example old CNAME ns.invalid.");
    assert.match(
      await run("record set api.example @ MX 10\told.api.example."),
      /warning: .*old.api.example/,
    );
    assert.doesNotMatch(await run("record set api.example new A 192.0.2.1"), /warning/);
    assert.match(
      await run("record set api.example sub NS ns.sub.api.example. --dry-run"),
      /warning: .*ns.sub.api.example/,
    );
  });

  await t.test(
    "a reload reports the findings of check, and `zone reload` reports only harmful changes",
    async () => {
      const lines = ["old CNAME ns.invalid.", "@ MX 10 old"];
      site.write("zone", zoneText(300, ...lines, "x A 192.0.2.1", "h1 A 192.0.2.1"));
      assert.match(await run("reload"), /warning ZONE_\w+ .*old.example.org/);
      site.write("zone", zoneText(301, ...lines, "h1 A 192.0.2.1"));
      const text = await run("zone reload example.org");
      assert.match(text, /in force.\nazimuth: warning: x.example.org.: no records are left/);
      assert.doesNotMatch(text, /ZONE_/);
      site.configure({ ...sections(), probes: { idle: { kind: "tcp", port: 80 } } });
      assert.match(await run("reload"), /CONFIG_UNUSED .*idle/);
      assert.doesNotMatch(await run("reload"), /CONFIG_UNUSED/);
    },
  );

  await t.test("an error in one zone does not hide a harmful change in another", async () => {
    site.write("api", "oops");
    site.write("zone", zoneText(302));
    const { code, out, err } = await runVerb(site, "reload");
    assert.equal(code, 1);
    assert.match(out + err, /warning: .*h1.example.org..*: no records are left/);
    site.write("api", zoneText(1));
    site.write("zone", zoneText(303, "h1 A 192.0.2.1"));
    await run("reload");
  });

  await t.test("a new secondary is no error before its first transfer", async () => {
    const all = sections();
    const remotes = { none: { addresses: [`127.0.0.1:${await freePort()}`] } };
    site.configure({
      ...all,
      remotes,
      zones: { ...all.zones, "new.example": { primaries: ["none"] } },
    });
    assert.match(await run("reload"), /wait for their first transfer: 1/);
  });

  await t.test(
    "names that a child zone answers are not reported as lost in the parent",
    async () => {
      await run("record set api.example www.team A 192.0.2.1");
      await run("zone add team.api.example --nameservers ns.invalid");
      assert.doesNotMatch(await run("record remove api.example www.team A"), /warning/);
    },
  );

  await t.test("an ALIAS that cannot be followed is a warning", async () => {
    assert.doesNotMatch(await run("record set api.example app ALIAS h1.example.org."), /warning/);
    assert.match(
      await run("record set api.example app ALIAS none.example.org."),
      /warning: app.api.example.: all clients get no address: none.* does not exist/,
    );
  });

  await t.test("a script that is started from a terminal is never prompted", async () => {
    const terminal = {
      ask: async (question: string) => assert.fail(question),
      errIsTerminal: true,
    };
    await run("record set api.example cron A 192.0.2.7");
    await run("steer add job.api.example policy=both");

    for (const [words, code, printed] of [
      ["zone add cron.api.example --nameservers ns.invalid", 0, /warning/i],
      ["zone remove cron.api.example", 0, /cron\.api\.example/],
      ["record remove api.example cron A", 0, /warning/i],
      ["steer set job.api.example policy=four", 1, /use --force/],
      ["steer remove job.api.example", 0, /warning/i],
    ] as const) {
      const done = await runVerbAt(site, terminal, words.split(" "));
      assert.equal(done.code, code, words + done.err);
      assert.match(done.out + done.err, printed, words);
    }
  });

  await t.test("with requireForce a terminal prompts only before a harmful change", async () => {
    site.configure({ ...sections(), node: { watch: false, requireForce: true } });
    await reload();

    for (const [words, reply, code, asked, addresses] of [
      ["record set api.example www A 192.0.2.7", "n", 0, 0, 1],
      ["record remove api.example www A", "n", 1, 1, 1],
      ["record remove api.example www A", "y", 0, 1, 0],
      ["steer add www.api.example policy=both", "n", 0, 0, 1],
      ["steer remove www.api.example", "", 1, 1, 1],
      ["zone add www.api.example --nameservers ns.invalid", "n", 1, 1, 1],
      ["zone remove api.example --yes", "y", 1, 0, 1],
      ["steer remove www.api.example", "yes", 0, 1, 0],
    ] as const) {
      const questions = [];
      const answer = async (question: string) => (questions.push(question) ? reply : "");
      const done = await runVerbAt(site, { ask: answer, errIsTerminal: true }, words.split(" "));
      const served = await ask(server.v4, "www.api.example.");
      assert.deepEqual(
        [done.code, questions.length, served.length],
        [code, asked, addresses],
        words + done.err,
      );
    }
  });
});

longTest("edits while the server was stopped are reviewed at its start", async (t) => {
  const site = createSite(t, sections({ www: "both" }));
  site.write("zone", zoneText(1, "old TXT x"));
  site.write("api", zoneText(1));
  const restart = async (edit: () => void): Promise<string[]> => {
    await server.stop();
    edit();
    server = await startTestDaemon(site);
    return (await server.api("/api/v1/reload", "POST")).body.warnings;
  };
  let server = await startTestDaemon(site);
  await runVerb(site, "zone", "add", "own.example", "--nameservers", "ns.invalid");
  assert.deepEqual(await restart(() => site.configure(sections({ www: "both" }))), []);
  const warnings = await restart(() => {
    const all = sections({ www: "four" });
    delete all.zones["api.example"];
    site.configure(all);
    site.write("zone", zoneText(2));
  });
  assert.deepEqual(warnings.sort(), [
    "api.example.: the zone is no longer served",
    "old.example.org.: no records are left",
    "www.example.org.: all clients get no IPv6 address",
  ]);
});

longTest("a reload reports each finding of check about signing once", async (t) => {
  const zones = (dnssec?: string) => ({
    node: { watch: false },
    signing: { own: {} },
    zones: {
      "example.org": { file: "zone", dnssec },
      "kid.example.org": { file: "zone", allowQuery: ["10.0.0.0/8"] },
    },
  });
  const site = createSite(t, zones());
  site.write("zone", "$TTL 60\n@ SOA ns.invalid. host 1 60 60 1209600 60\n@ NS ns.invalid.\n");
  await startTestDaemon(site);
  await runVerb(site, "reload");
  site.configure(zones("own"));
  const codes = async (verb: string) => {
    const { out, err } = await runVerb(site, verb);
    return (out + err).match(/DNSSEC_\w+/g)?.sort();
  };
  for (const verb of ["check", "reload"])
    assert.deepEqual(await codes(verb), ["DNSSEC_NO_DELEGATION"], verb);
  assert.equal(await codes("reload"), undefined);
  const text = readFileSync(site.path("zone"), "utf8");
  site.write("zone", `${text}kid NS ns.invalid.\n`);
  assert.equal(await codes("reload"), undefined);
  site.write("zone", text);
  assert.deepEqual(await codes("reload"), ["DNSSEC_NO_DELEGATION"], "a mistake that comes back");
});

longTest(
  "a harmful edit loaded by the watcher is marked as earlier once the zone is edited again",
  async (t) => {
    const site = createSite(t, { ...sections(), node: { watch: true } });
    for (const file of ["zone", "api"]) site.write(file, zoneText(1, "www A 192.0.2.1"));
    const server = await startTestDaemon(site);
    for (const [i, lines] of [[], ["www A 192.0.2.1"]].entries()) {
      site.replace("zone", zoneText(2 + i, ...lines));
      await until("it is served", async () => (await ask(server.v4, nameOf("www"))).length === i);
    }
    assert.match((await runVerb(site, "reload")).out, /after an earlier edit: www.example.org/);
  },
);

longTest("the review reports ALIAS records that a change leaves without addresses", async (t) => {
  const resolver = await startAliasResolver(t, {
    "one.cdn.": ["198.51.100.1"],
    "two.cdn.": ["198.51.100.2"],
    "gone.cdn.": Rcode.NXDOMAIN,
  });
  const site = createSite(t, {
    ...sections(),
    node: {
      watch: false,
      resolvers: [resolver.address],
      apiAccess: {
        tokens: tokensOf({
          org: [{ zones: ["example.org"] }],
          new: [{ zones: ["new.example"], manage: true }],
        }),
      },
    },
  });
  const whole = ["lb A 192.0.2.1", "own ALIAS lb", "out ALIAS one.cdn."];
  site.write("zone", zoneText(1, ...whole));
  site.write("api", zoneText(1, "app ALIAS lb.example.org."));
  const server = await startTestDaemon(site);
  let serial = 1;
  const reload = async (...lines: string[]): Promise<string[]> => {
    serial += 1;
    site.write("zone", zoneText(serial, ...lines));
    return (await server.api("/api/v1/reload", "POST")).body.warnings;
  };
  const edit = async (...lines: string[]): Promise<string[]> => {
    await reload(...whole);
    return reload(...lines);
  };
  const stranded = (warnings: string[]) =>
    warnings
      .filter((one) => one.includes("ALIAS target lb.example.org."))
      .map((one) => one.split(":")[0]);

  await t.test(
    "a reload lists stranded ALIAS records of all zones, unless removed or covered by a wildcard",
    async () => {
      for (const [lines, named] of [
        [["own ALIAS lb"], ["app.api.example., own.example.org."]],
        [["own ALIAS lb", "lb TXT x"], ["app.api.example., own.example.org."]],
        [["own ALIAS one.cdn."], ["app.api.example."]],
        [[], ["app.api.example."]],
        [["own ALIAS lb", "* A 192.0.2.2"], []],
        [["own ALIAS lb", "lb CNAME one.cdn."], []],
      ])
        assert.deepEqual(stranded(await edit(...lines)), named, lines.join());
    },
  );

  await t.test("a reload reports a nonexistent new target once", async () => {
    const [lb, own] = whole;
    assert.deepEqual(await edit(lb, own, "out ALIAS two.cdn."), []);
    assert.match(
      (await edit(lb, own, "out ALIAS gone.cdn.")).join(),
      /^out.example.org.: all clients get no address: gone.cdn. .*does not exist/,
    );
    assert.deepEqual(await reload(lb, own, "out ALIAS gone.cdn."), []);
    assert.equal((await edit(lb, own, "out ALIAS none")).length, 1);
  });

  await t.test("a token with rights learns no names of other zones", async () => {
    await reload(...whole);
    const path = "/api/v1/zones/example.org/records/lb.example.org/A?dryRun=true";
    const { body } = await requesterOf(server, "org")("DELETE", path);
    assert.deepEqual(stranded(body.warnings), ["own.example.org."]);
  });

  await t.test(
    "deleting a zone lists stranded ALIAS records in other zones that the caller may read",
    async () => {
      site.write("new.zone", zoneText(1, "own ALIAS ns1"));
      assert.equal(
        (await runVerb(site, "zone", "add", "new.example", "--file", "new.zone")).code,
        0,
      );
      await reload(...whole, "far ALIAS ns1.new.example.");
      const path = "/api/v1/zones/new.example?dryRun=true";
      const ended = "new.example.: the zone is no longer served";
      assert.deepEqual((await server.api(path, "DELETE")).body.warnings, [
        ended,
        "far.example.org.: the ALIAS target ns1.new.example. is in a zone that is no longer served",
      ]);
      assert.deepEqual((await requesterOf(server, "new")("DELETE", path)).body.warnings, [ended]);
    },
  );

  await t.test("a dry run omits ALIAS records that the same change removes", async () => {
    await reload(...whole);
    const changes = [
      { name: "lb.example.org.", type: "A", ttl: 60, data: [] },
      { name: "own.example.org.", type: "ALIAS", ttl: 60, data: [] },
    ];
    const { body } = await server.api("/api/v1/zones/example.org/records?dryRun=true", "POST", {
      changes,
    });
    assert.deepEqual(stranded(body.warnings), ["app.api.example."]);
  });
});

longTest("a restore is reviewed with the included files of the backup", async (t) => {
  const site = createSite(t, sections());
  site.write("zone", zoneText(1, `$INCLUDE ${site.path("hosts")}`));
  site.write("api", zoneText(1));
  site.write("hosts", "old A 192.0.2.1\n");
  const server = await startTestDaemon(site);
  assert.equal((await runVerb(site, "backup", site.path("b.tar"))).code, 0);
  site.write("hosts", "old A 192.0.2.1\nnew A 192.0.2.2\n");
  await runVerb(site, "reload");
  await server.stop();
  const harms = async () => {
    const { code, out, err } = await runVerb(
      site,
      "restore",
      site.path("b.tar"),
      "--force",
      "--dry-run",
    );
    assert.equal(code, 0, out + err);
    return (out + err).match(/\S+: no records are left/g);
  };
  assert.deepEqual(await harms(), ["new.example.org.: no records are left"]);
  rmSync(site.path("hosts"));
  assert.deepEqual(await harms(), ["new.example.org.: no records are left"]);
});

longTest("a reload warns once that a steered name prevents transfers", async (t) => {
  const zone = { file: "zone", steer: { www: "four" } };
  const site = createSite(t, { ...sections(), zones: { "example.org": zone } });
  site.write("zone", zoneText(1));
  const server = await startTestDaemon(site);
  const reload = async (more: object): Promise<string> => {
    const zones = { "example.org": { ...zone, allowTransfer: ["192.0.2.1"], ...more } };
    site.configure({ ...sections(), zones });
    return (await server.api("/api/v1/reload", "POST")).text;
  };
  assert.match(await reload({}), /secondaries are refused/);
  assert.doesNotMatch(await reload({ strict: true }), /secondaries are refused/);
});

longTest(
  "a reload reports API changes that the files override, and a forwarded zone's lost records",
  async (t) => {
    const site = createSite(t, sections());
    for (const file of ["zone", "api"]) site.write(file, zoneText(1));
    const server = await startTestDaemon(site);
    const run = async (words: string): Promise<string> => {
      const { code, out, err } = await runVerb(site, ...words.split(" "));
      assert.equal(code, 0, out + err);
      return out + err;
    };
    for (const apex of ["file.test", "away.test"])
      await run(`zone add ${apex} --nameservers ns.invalid --allow-transfer 192.0.2.7`);
    for (const apex of ["example.org", "away.test"]) await run(`record set ${apex} a A ${DATA.A}`);
    const first = readFileSync(site.path("azimuth.yaml"), "utf8");
    const config = parseDocument(first);
    config.setIn(["zones", "example.org", "steer", "a"], "four");
    config.setIn(["zones", "file.test"], { file: "api" });
    config.setIn(["zones", "away.test"], { forward: [`127.0.0.1:${await freePort()}`] });
    site.write("azimuth.yaml", String(config));
    const review = await run("reload");
    for (const line of [
      /a\.example\.org\. A, set at/,
      /allowTransfer of the zone file/,
      /all records of the zone away/,
    ])
      assert.match(review, line);
    assert.deepEqual(await ask(server.v4, "a.away.test."), []);
    site.write("azimuth.yaml", first);
    await run("reload");
    assert.deepEqual(await ask(server.v4, "a.away.test."), [DATA.A]);
  },
);

longTest("names that are added below a zone of the API are reported once", async (t) => {
  const site = createSite(t, sections());
  const hosts = Array.from({ length: 5000 }, (_, i) => `h${i} A 192.0.2.1`).join("\n");
  for (const file of ["zone", "api"]) site.write(file, zoneText(1));
  await startTestDaemon(site);
  const hiddenBy = async (words: string) => {
    const { code, out, err } = await runVerb(site, ...words.split(" "));
    assert.equal(code, 0, out + err);
    return `${(out + err).match(/(\S+, )*\S+(?=: hidden in)/g) ?? ""}`;
  };
  for (const apex of [
    "shop.example.org",
    "cut.example.org",
    "shop.new.example",
    "shop.more.example",
  ])
    await hiddenBy(`zone add ${apex} --nameservers ns.invalid`);
  const lines: string[] = [];
  for (const [more, hidden] of [
    [`${hosts}\na.shop TXT x`, "a.shop.example.org."],
    ["B.Shop TXT x", "b.shop.example.org."],
    ["cut NS ns.cut\nns.cut A 192.0.2.1\na.shop TXT y", ""],
  ]) {
    lines.push(more);
    site.write("zone", zoneText(lines.length + 1, ...lines));
    assert.equal(await hiddenBy("reload"), hidden);
  }
  const all = sections({ "c.shop": "four" });
  site.configure(all);
  assert.equal(await hiddenBy("reload"), "c.shop.example.org.");
  site.write("parent", zoneText(1, "a.shop TXT x"));
  site.configure({ ...all, zones: { ...all.zones, "new.example": { file: "parent" } } });
  assert.equal(await hiddenBy("reload"), "a.shop.new.example.");
  assert.equal(await hiddenBy("zone add more.example --file parent"), "a.shop.more.example.");
  // A dry run loads the file, as the watcher would.
  site.write("parent", zoneText(2, "a.shop TXT x", "b.shop TXT x"));
  await hiddenBy("record set new.example x TXT x --dry-run");
  await hiddenBy("zone remove shop.new.example");
  assert.equal(await hiddenBy("reload"), "");
  await hiddenBy("steer remove c.shop.example.org");
  assert.match(await hiddenBy("undo --yes"), /^c\.shop\.example\.org/);
});
