// SPDX-License-Identifier: Apache-2.0
/**
 * The dashboard and the alert rules of deploy/ beside a running server: every metric in them exists, promtool
 * takes the rules, and a real Prometheus scrapes the server and raises an alert.
 */
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { parse } from "yaml";
import { statusText } from "../../../src/app/cli/status-text.ts";
import { makeSelfSigned } from "../../../src/runtime/net/self-signed.ts";
import { createSite, httpRequest, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const folder = join(import.meta.dirname, "../../../deploy");
const rulesFile = join(folder, "prometheus-alerts.yaml");
const dashboardFile = join(folder, "grafana-dashboard.json");
const skip = ["prometheus", "promtool"].some((name) => spawnSync(name, ["--version"]).error)
  ? "prometheus is not installed (Debian: prometheus)"
  : false;

/** A server with something of everything that has metrics, one steered name, and a zone without data. */
async function startServer(t: TestContext) {
  const cluster = {
    servers: { ns1: `127.0.0.1:${await freePort()}` },
    ...{ certificate: "cert.pem", key: "key.pem", ca: "cert.pem" },
  };
  const probed = createServer((socket) => socket.on("error", () => {}).destroy()).listen(0);
  await once(probed, "listening");
  t.after(() => probed.close());
  const { port } = probed.address() as AddressInfo;
  const site = createSite(t, {
    node: {
      ...{ name: "ns1", cluster, webhooks: { ops: { url: "http://127.0.0.1:1/" } } },
      tls: { certificate: "cert.pem", key: "key.pem", listen: ["127.0.0.1:0"] },
      apiAccess: { certificate: "cert.pem", key: "key.pem" },
      signing: { secretFile: "signing.key" },
      anycast: { through: "command", command: "./route.sh", prefixes: ["127.0.0.0/8"] },
    },
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    loads: { sent: { format: "push", load: "players" } },
    probes: { alive: { kind: "tcp", port }, watch: { kind: "tcp", port, observe: true } },
    allowAddresses: ["127.0.0.0/8"],
    sources: { us: { file: "us.json", pop: "iad" } },
    pools: {
      web: {
        ...{ load: "sent", probes: ["alive", "watch"], discover: ["us"] },
        endpoints: { fra1: { pop: "fra", v4: "127.0.0.1" } },
      },
    },
    maps: { world: { granularity: "continent", default: "EU", reachability: {} } },
    policies: { halves: { map: "world", pool: "web", order: "weight" } },
    zones: {
      "example.org": { file: "org", steer: { www: "halves" } },
      "example.net": { file: "net" },
      "example.com": { file: "org", dnssec: "on" },
    },
  });
  const { certificate, key } = makeSelfSigned(["ns1"]);
  site.write("cert.pem", certificate);
  site.write("key.pem", key);
  site.write("signing.key", randomBytes(32).toString("base64"));
  site.write("org", zoneText(1, "@ ALIAS ns1"));
  site.write("us.json", JSON.stringify([{ targets: ["127.0.0.2"] }]));
  site.write("net", "@ SOA broken\n");
  return { site, server: await startTestDaemon(site) };
}

interface Rules {
  readonly groups: readonly { readonly rules: readonly { alert: string; expr: string }[] }[];
}

interface Dashboard {
  readonly panels: readonly { readonly targets: readonly { readonly expr: string }[] }[];
}

test("the server exports every metric that the dashboard, the alerts and their table use", async (t) => {
  const { server } = await startServer(t);
  const { text } = await until("a cluster of one server has a leader", async () => {
    const reply = await server.api("/metrics");
    return (
      /^azimuth_cluster_is_leader 1$/m.test(reply.text) &&
      reply.text.includes("azimuth_alias_") &&
      /^azimuth_source_up\S+ 1$/m.test(reply.text) &&
      reply.text.includes("azimuth_observed_probe_up") &&
      reply.text.includes("azimuth_browsers_left_out") &&
      reply
    );
  });
  const types = new Map(
    [...text.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name, type]) => [name!, type!]),
  );
  const rules = (parse(readFileSync(rulesFile, "utf8")) as Rules).groups.flatMap(
    (one) => one.rules,
  );
  const dashboard = JSON.parse(readFileSync(dashboardFile, "utf8")) as Dashboard;
  const shown = dashboard.panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));
  const expressions = [...rules.map(({ expr }) => expr), ...shown];
  const names = expressions.flatMap((expr) => expr.match(/\b(azimuth|process)_\w+/g) ?? []);
  assert.ok(names.length > 30);
  const unknown = names.filter((name) => {
    const histogram = name.replace(/_(bucket|sum|count)$/, "");
    return !types.has(name) && types.get(histogram) !== "histogram";
  });
  assert.deepEqual(unknown, []);
  // Counters are read as rates, and nothing else is.
  for (const expr of expressions) {
    const isRate = /\b(rate|increase)\(/.test(expr);
    assert.equal(isRate, /_(total|bucket)\b/.test(expr), expr);
  }

  await t.test("the reference has each metric, with its type and labels", async () => {
    const reference = readFileSync(join(folder, "../docs/reference/gen/metrics.md"), "utf8");
    const page = (await server.api("/metrics")).text;
    for (const part of page.split("# TYPE ").slice(1)) {
      const [name, type] = part.split(/\s/);
      const row = reference.split("\n").find((one) => one.startsWith(`| \`${name}\` | ${type} |`));
      assert.ok(row !== undefined, `${name} ${type}`);
      for (const [, label] of part.matchAll(/[{,](\w+)="/g)) {
        assert.ok(
          label === "le" || row.split("|")[3]!.includes(`\`${label}\``),
          `${name} ${label}`,
        );
      }
    }
  });

  await t.test("promtool accepts the page", { skip }, async () => {
    const input = (await server.api("/metrics?legacy=false")).text;
    assert.match(input, /^azimuth_stream_work_seconds_total\b/m);
    execFileSync("promtool", ["check", "metrics"], { input, stdio: "pipe" });
  });

  await t.test(
    "one network that sends all queries moves the shares, as metrics and status show",
    async () => {
      await until("it serves", async () => (await ask(server.v4, "www.example.org.")).length === 1);
      const differing = () => {
        return until("the difference is known", async () => {
          // A count every five seconds finds these, or the next ones.
          for (let i = 0; i < 40; i += 1) await ask(server.v4, "www.example.org.");
          await pause(1000);
          const all = [...(await server.metrics())];
          const found = all.filter(([name, value]) => /_share_differs\{/.test(name) && value === 1);
          return found.length > 0 && found.map(([name]) => name);
        });
      };
      const name = 'azimuth_steered_share_differs{policy="halves",pop="';
      assert.deepEqual(await differing(), [`${name}fra"}`, `${name}iad"}`]);
      const { body } = await server.api("/api/v1/status");
      assert.deepEqual(
        body.shares.map(({ wanted }: { wanted: number }) => wanted),
        [0.5, 0.5],
      );
      const lines = statusText(body, false).match(
        /^policy halves +\w+ gets (100|0) % of .* 50 %$/gm,
      );
      assert.equal(lines?.length, 2);
    },
  );
});

/** Name, a minute in which it is quiet, one in which it fires, labels and summary. */
const SIGNING_ALERTS = [
  [
    "AzimuthSigningFails",
    4,
    8,
    { severity: "warning", condition: "failing" },
    "ns1 cannot sign 2 zones: run azimuth dnssec status",
  ],
  [
    "AzimuthSignaturesOverdue",
    4,
    8,
    { severity: "warning", condition: "expiring" },
    "ns1 does not renew the signatures of 2 zones: run azimuth dnssec status",
  ],
  [
    "AzimuthSignaturesExpire",
    8,
    12,
    { severity: "critical", condition: "critical" },
    "Signatures of 2 zones on ns1 expire soon, or have expired: run azimuth dnssec status",
  ],
  [
    "AzimuthSignaturesExpired",
    14,
    16,
    { severity: "critical" },
    "ns1 serves expired signatures: check its clock, and run azimuth dnssec status",
  ],
  [
    "AzimuthSigningClock",
    8,
    12,
    { severity: "warning" },
    "The clock of ns1 seems wrong: correct it, or run azimuth dnssec confirm clock",
  ],
] as const;

test("promtool accepts the alert rules, and they fire as expected", { skip }, (t) => {
  execFileSync("promtool", ["check", "rules", rulesFile], { stdio: "pipe" });
  const site = createSite(t, { zones: {} });
  const series = (name: string, values: string) => ({ series: name, values });
  const labels = 'endpoint="web/fra1",pool="web",pop="fra",instance="ns1",job="azimuth"';
  const drained = labels.replace("fra1", "fra2");
  const firing = (alertname: string, minutes: number, wanted: readonly object[]) => ({
    ...{ alertname, eval_time: `${minutes}m`, exp_alerts: wanted },
  });
  const down = {
    exp_labels: {
      ...{ severity: "warning", endpoint: "web/fra1", pool: "web", pop: "fra" },
      ...{ instance: "ns1", job: "azimuth" },
    },
    exp_annotations: { summary: "web/fra1 at fra is out of service" },
  };
  const full = {
    exp_labels: { severity: "warning", instance: "ns1" },
    exp_annotations: { summary: "ns1 has 20% of its table memory left" },
  };
  const expiring = {
    exp_labels: { severity: "warning", file: "c.pem", instance: "ns1" },
    exp_annotations: {
      summary: "c.pem, for DNS over TLS and HTTPS on ns1, expires in 6d 23h 59m 0s",
    },
  };
  const behind = {
    exp_labels: { severity: "warning", secondary: "ns2", state: "behind", instance: "ns1" },
    exp_annotations: {
      summary: "The secondary ns2 is behind ns1 in 3 zones: run azimuth troubles",
    },
  };
  site.write(
    "rules.test.json",
    JSON.stringify({
      rule_files: [rulesFile],
      evaluation_interval: "1m",
      tests: [
        {
          interval: "1m",
          input_series: [
            series(`azimuth_endpoint_up{${labels}}`, "1 0x20"),
            series(`azimuth_endpoint_status{${labels},status="draining"}`, "0x21"),
            series(`azimuth_endpoint_up{${drained}}`, "1 0x20"),
            series(`azimuth_endpoint_status{${drained},status="draining"}`, "0 1x20"),
            series('azimuth_table_bytes{state="free",instance="ns1"}', "20x20"),
            series('azimuth_dnssec_zones{condition="ok",instance="ns1"}', "5x20"),
            series('azimuth_dnssec_zones{condition="failing",instance="ns1"}', "2x20"),
            series('azimuth_dnssec_zones{condition="expiring",instance="ns1"}', "0 2x9 0x9"),
            series('azimuth_dnssec_zones{condition="critical",instance="ns1"}', "0x10 2x9"),
            series('azimuth_dnssec_expiry_timestamp_seconds{instance="ns1"}', "900x20"),
            series('azimuth_dnssec_clock_offset_seconds{instance="ns1"}', "0x10 -7200x9"),
            series('azimuth_dnssec_awaiting_parent_zones{instance="ns1"}', "1x20"),
            series(
              'azimuth_tls_certificate_expiry_timestamp_seconds{file="c.pem",instance="ns1"}',
              "605280x20",
            ),
            series('azimuth_table_bytes{state="used",instance="ns1"}', "80x20"),
            ...["late", "behind"].map((state) =>
              series(
                `azimuth_secondary_serials{secondary="ns2",state="${state}",instance="ns1"}`,
                "3x20",
              ),
            ),
          ],
          alert_rule_test: [
            firing("AzimuthEndpointDown", 4, []),
            firing("AzimuthEndpointDown", 8, [down]),
            firing("AzimuthTableNearlyFull", 8, [full]),
            firing("AzimuthSecondaryBehind", 4, []),
            firing("AzimuthSecondaryBehind", 8, [behind]),
            firing("AzimuthSlowAnswers", 8, []),
            firing("AzimuthTlsCertificateExpires", 7, []),
            firing("AzimuthTlsCertificateExpires", 9, [expiring]),
            ...SIGNING_ALERTS.flatMap(([name, quietAt, firesAt, labels, summary]) => [
              firing(name, quietAt, []),
              firing(name, firesAt, [
                { exp_labels: { instance: "ns1", ...labels }, exp_annotations: { summary } },
              ]),
            ]),
            firing("AzimuthDsAwaited", 18, []),
          ],
        },
      ],
    }),
  );
  execFileSync("promtool", ["test", "rules", site.path("rules.test.json")], { stdio: "pipe" });
});

longTest(
  "a real Prometheus scrapes the server, and raises the alert of a zone without data",
  {
    skip,
  },
  async (t) => {
    const { site, server } = await startServer(t);
    const target = new URL(server.daemon.api.find((one) => one.startsWith("http://"))!).host;
    const port = await freePort();
    const config = {
      global: { scrape_interval: "500ms", scrape_timeout: "500ms", evaluation_interval: "500ms" },
      rule_files: [rulesFile],
      scrape_configs: [{ job_name: "azimuth", static_configs: [{ targets: [target] }] }],
    };
    site.write("prometheus.yaml", JSON.stringify(config));
    const child = spawn(
      "prometheus",
      [
        `--config.file=${site.path("prometheus.yaml")}`,
        `--storage.tsdb.path=${site.path("data")}`,
        `--web.listen-address=127.0.0.1:${port}`,
      ],
      { stdio: "ignore" },
    );
    site.atEnd(async () => {
      const ended = new Promise((resolve) => child.once("exit", resolve));
      if (child.exitCode === null && child.kill("SIGKILL")) await ended;
    });
    const query = async (
      text: string,
    ): Promise<readonly { readonly value: [number, string] }[]> => {
      const url = `http://127.0.0.1:${port}/api/v1/query?query=${encodeURIComponent(text)}`;
      const reply = await httpRequest(url).catch(() => null);
      return reply?.body?.data?.result ?? [];
    };
    const isTrue = (text: string) => until(text, async () => (await query(text)).length > 0);
    await isTrue('up{job="azimuth"} == 1');
    await isTrue('azimuth_answer_duration_seconds_bucket{le="+Inf"}');
    await isTrue('ALERTS{alertname="AzimuthZonesFailed", alertstate="firing"}');

    await t.test("each panel of the dashboard has data while there is traffic", async () => {
      const timer = setInterval(() => void ask(server.v4, "www.example.org").catch(() => {}), 50);
      t.after(() => clearInterval(timer));
      await server.api("/api/v1/load?endpoint=web/fra1&load=5&capacity=10", "POST");
      // The panel of changes shows increases, so it needs a sample from before.
      await isTrue("azimuth_endpoint_changes_total");
      assert.equal((await runVerb(site, "force", "down", "web/fra1")).code, 0);
      assert.equal((await runVerb(site, "force", "auto", "web/fra1")).code, 0);
      const { panels } = JSON.parse(readFileSync(dashboardFile, "utf8")) as Dashboard;
      for (const { expr } of panels.flatMap(({ targets }) => targets)) {
        const plain = expr.replaceAll("$instance", ".*").replaceAll("$__rate_interval", "5s");
        await until(`there is data for ${plain}`, async () => {
          const found = await query(plain);
          return found.length > 0 && found.every(({ value }) => value[1] !== "NaN");
        });
      }
    });
  },
);
