// SPDX-License-Identifier: Apache-2.0
/** The work of an ordinary week. Each step says which answers it is meant to change. */

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, parseDocument } from "yaml";
import { ageCertificate, lacksRenewal } from "./identities.ts";
import { canShiftClock } from "./system.ts";
import { type Done, NEW_SERVER, type Week, type Work, warningsOf } from "./week.ts";
import { DEPLOYMENTS } from "./week-deployments.ts";
import { type Files, writeTexts, zoneText } from "./week-files.ts";
import { KNOT, SIGNED } from "./week-peers.ts";
import { applyFromGit, raceForInvitation, refuseCustomer } from "./week-remote.ts";
import { joinCluster, upgrade } from "./week-servers.ts";

const [WWW, IMG, MAIL, NEWS] = ["www", "img", "mail", "news"].map((one) => `${one}.cdn.example A`);
const CUSTOMER = "www.customer.example A";
const URGENT = "www.urgent.example A";
const STATIC = "static.shops.example CNAME";
const SHOP = "www.shops.example";
/** Several times `parentCheckSecs`. */
const PARENT_MS = 10_000;

const anyAddress = ({ dice }: Week): string => `198.18.${dice.below(256)}.${1 + dice.below(254)}`;
const inForce = async (week: Week): Promise<number> =>
  Number.parseInt((await week.run("revision")).text, 10);

const undo = (week: Week, done: Done) => (done ? week.change(done.before, "undo --yes") : null);

function expectWarning(week: Week, done: Done, harm: RegExp): void {
  if (done && !warningsOf(done.text).some((line) => harm.test(line)))
    week.object("the harm is named", done.text);
}

/** Applies an edit of the checkout, and now and then rolls it back. */
async function edit(week: Week, change: Partial<Files>, meant = {}): Promise<void> {
  const [revision, files] = [await inForce(week), week.files];
  week.files = { ...files, ...change };
  const done = await week.change(meant, week.apply());
  if (done === null || week.dice.chance(0.6)) return;
  week.files = files;
  await week.change(done.before, `rollback ${revision} --yes`);
}

/** Gives the words that add the zone. */
function addZone(week: Week, apex: string, record: string): string {
  const file = writeTexts(week.world.folder, { "new.zone": `$TTL 60\n${record}\n` });
  return `zone add ${apex} --file ${file} --nameservers ns.invalid`;
}

function setRecord(week: Week, name: string): Promise<Done> {
  const [question, address] = [`${name}.cdn.example A`, anyAddress(week)];
  return week.change({ [question]: address }, `record set cdn.example ${name} A ${address}`);
}

const weigh = (week: Week) => `endpoint set web/f1 weight=${1 + week.dice.below(99)}`;

async function steer(week: Week, policy: string): Promise<void> {
  if (week.answers[`${SHOP} A`] !== "192.0.2.104") return;
  const meant = { [`${SHOP} A`]: "198.51.100.250", "shops.example AXFR": "refused" };
  const words = `steer add ${SHOP} policy=${policy} --replace`;
  const done = await week.change(meant, words, policy === "four");
  expectWarning(week, done, /secondaries/);
  await undo(week, done);
}

/** Adds a machine to the pool `img`, or removes it. */
function scale(week: Week, number: number): Promise<Done> {
  const [address, others] = [`198.51.100.${10 + number}`, new Set(week.answers[IMG].split(", "))];
  const isNew = !others.delete(address);
  const meant = { [IMG]: [...others, ...(isNew ? [address] : [])].sort().join(", ") };
  const words = isNew ? `add img/f${number} pop=fra v4=${address}` : `remove img/f${number}`;
  return week.change(meant, `endpoint ${words}`);
}

/** Knot has to follow, as after every change. */
async function drainForAMoment(week: Week, address: string): Promise<void> {
  const others = week.answers[IMG].split(", ").filter((one) => one !== address);
  const done = await week.change({ [IMG]: others.join(", ") }, `drain ${address}`);
  if (done) await week.change(done.before, `undrain ${address}`);
}

async function addCustomer(week: Week): Promise<void> {
  if (week.answers[CUSTOMER] !== "REFUSED") return;
  const address = anyAddress(week);
  await week.change({ [CUSTOMER]: address }, addZone(week, "customer.example", `www A ${address}`));
}

const removeCustomer = (week: Week) =>
  week.change({ [CUSTOMER]: "REFUSED" }, "zone remove customer.example");

/** The zone comes from a BIND that has the same secondary. */
function importZone(week: Week): Promise<void> {
  const { folder, programs } = week.world;
  const [v4, v6] = [anyAddress(week), "2001:db8::106"];
  const access = `allow-transfer { ${KNOT}; }; notify explicit; also-notify { ${KNOT}; };`;
  const file = writeTexts(join(folder, "checkout"), {
    "imported.zone": zoneText(60, 2026010100, `www A ${v4}`, `  AAAA ${v6}`),
    "named.conf": `options { directory "${folder}/checkout"; ${access} };
zone "imported.example" { type primary; file "imported.zone"; };\n`,
  });
  const words = [programs[0].launcher, "import", "bind", file];
  const options = { cwd: join(folder, "checkout"), encoding: "utf8", stdio: "pipe" } as const;
  const imported = parse(execFileSync(process.execPath, words, options));
  return edit(
    week,
    { imported },
    { "www.imported.example A": v4, "www.imported.example AAAA": v6 },
  );
}

export const WEEK_STEPS: Work = {
  ...DEPLOYMENTS,
  deploy(week) {
    const www = anyAddress(week);
    return edit(week, { www }, { [WWW]: www });
  },
  "edit a zone file"(week) {
    const news = anyAddress(week);
    return edit(week, { news }, { [NEWS]: news });
  },
  "change the TTL": (week) => edit(week, { ttl: week.files.ttl === 300 ? 60 : 300 }),
  "change a weight": (week) => week.change({}, weigh(week)),
  async "add and remove machines"(week) {
    await scale(week, 2);
    const done = await scale(week, week.dice.pick([2, 3]));
    if (week.dice.chance(0.3)) await undo(week, done);
  },
  async "replace a machine and undo it"(week) {
    const [old, next] = ["198.51.100.12", "198.51.100.19"];
    if (!week.answers[IMG].includes(old)) await scale(week, 2);
    await drainForAMoment(week, old);
    const meant = { [IMG]: week.answers[IMG].replace(old, next).split(", ").sort().join(", ") };
    await undo(week, await week.change(meant, `endpoint replace ${old} ${next} --yes`));
  },
  async "set a record"(week) {
    const done = await setRecord(week, week.dice.pick(["mail", "old", "app"]));
    if (week.dice.chance(0.3)) await undo(week, done);
  },
  async "delete a record"(week) {
    const name = `${week.dice.pick(["old", "app"])}.cdn.example`;
    if (week.answers[`${name} A`] === "NXDOMAIN") return;
    const words = `record remove cdn.example ${name} A`;
    const done = await week.change({ [`${name} A`]: "NXDOMAIN" }, words);
    if (week.dice.chance(0.3)) await undo(week, done);
  },
  async "point a CNAME at a name without IPv6"(week) {
    const point = (label: string) => {
      const target = `${label}.cdn.example`;
      return week.change({ [STATIC]: target }, `record set shops.example static CNAME ${target}.`);
    };
    await point("www");
    const done = await point("img");
    expectWarning(week, done, /static\.shops\.example.*no IPv6/);
    if (week.dice.chance(0.5)) await undo(week, done);
  },
  "steer an existing name": (week) => steer(week, "both"),
  "steer it to a pool without IPv6": (week) => steer(week, "four"),
  async "steer a name in one step"(week) {
    if (week.answers[`${SHOP} A`] !== "192.0.2.104") return;
    const [v4, v6] = ["198.51.100.240", "2001:db8:e::240"];
    const meant = { [`${SHOP} A`]: v4, [`${SHOP} AAAA`]: v6, "shops.example AXFR": "refused" };
    const { asked } = week.world.endpoints;
    const words = `steer add ${SHOP} ${v4}@Frankfurt ${v6}@SIN --probe /health --yes`;
    const done = await week.change(meant, words);
    expectWarning(week, done, /deleted: .*AAAA/);
    // The preview has asked them too.
    for (const address of [v4, v6]) asked.delete(address);
    await week.holds("its addresses are probed", async () =>
      asked.has(v4) && asked.has(v6) ? null : `only ${[...asked]}`,
    );
    await undo(week, done);
  },
  "a customer comes": addCustomer,
  async "import a customer's zone again"(week) {
    await addCustomer(week);
    const address = anyAddress(week);
    const file = writeTexts(week.world.folder, {
      "export.yaml": `www: {type: A, value: ${address}}\n`,
    });
    const done = await week.change({ [CUSTOMER]: address }, `zone import customer.example ${file}`);
    if (week.dice.chance(0.3)) await undo(week, done);
  },
  async "delete a zone and undo it"(week) {
    await addCustomer(week);
    await undo(week, await removeCustomer(week));
  },
  async "add a zone over a name"(week) {
    const address = anyAddress(week);
    const words = addZone(week, "news.cdn.example", `@ A ${address}`);
    const done = await week.change({ [NEWS]: address }, words);
    expectWarning(week, done, /news\.cdn\.example/);
    if (done) await week.change(done.before, "zone remove news.cdn.example");
  },
  "import a zone": async (week) => week.files.imported.zones ?? importZone(week),
  async "try files without zones"(week) {
    const file = writeTexts(week.world.folder, { "empty.yaml": "zones: {}\n" });
    const done = await week.expect({}, () => week.run(`apply ${file} --dry-run`), true);
    expectWarning(week, done, /\sshops\.example/);
  },
  async "try to turn signing off"(week) {
    const words = week.dice.pick(["rollback 1", week.apply({ ...week.files, dnssec: "off" })]);
    const done = await week.expect({}, () => week.run(`${words} --dry-run`));
    expectWarning(week, done, new RegExp(SIGNED));
  },
  async "mistype the DS"(week) {
    const status = (wanted: number) => async () => {
      const { code, text } = await week.run("dnssec status");
      return code === wanted ? null : `exit code ${code}: ${text}`;
    };
    await week.change({}, `record set cdn.example pay DS 1\t13\t2\t${"ab".repeat(32)} --ttl 1`);
    await week.holds("a bogus zone is reported", status(1), PARENT_MS);
    await week.change({}, "record remove cdn.example pay DS");
    await week.holds("the report ends with its cause", status(0), PARENT_MS);
  },
  async "export, apply and roll back"(week) {
    const revision = await inForce(week);
    const folder = join(week.world.folder, `export${week.dice.seed()}`);
    await week.expect({}, () => week.run(`export ${folder}`));
    // What is changed between an export and its apply stays, also in the rollback.
    if (week.dice.chance(0.5)) await setRecord(week, week.dice.pick(["mail", "old", "app"]));
    await week.change({}, `apply ${folder}/azimuth.yaml --yes`);
    const hasCustomer = week.answers[CUSTOMER] !== "REFUSED";
    let done: Done = null;
    if (hasCustomer && week.dice.chance(0.5)) await removeCustomer(week);
    else if (hasCustomer) {
      const file = `${folder}/azimuth.yaml`;
      const config = parseDocument(readFileSync(file, "utf8"));
      config.deleteIn(["zones", "customer.example"]);
      writeFileSync(file, String(config));
      done = await week.change({ [CUSTOMER]: "REFUSED" }, `apply ${file} --yes --force`);
    }
    const latest = await inForce(week);
    const back = await week.change(done?.before ?? {}, `rollback ${revision} --yes`);
    if (done === null || back === null) return;
    await week.change(back.before, `rollback ${latest} --yes --force`);
    await week.change(done.before, `rollback ${revision} --yes`);
  },
  "export and apply by API": applyFromGit,
  "two servers use a single-use token": raceForInvitation,
  "a customer tries other zones": refuseCustomer,
  async "roll out beside other changes"(week) {
    const [www, mail, later] = [anyAddress(week), anyAddress(week), anyAddress(week)];
    week.files = { ...week.files, www, mail };
    await week.expect({ [WWW]: www, [MAIL]: later }, async () => {
      const staged = await week.run(`${week.apply()} --staged`);
      if (staged.code !== 0) return staged;
      await week.run(`record set cdn.example mail A ${later}`);
      await week.run(weigh(week));
      return week.run("rollout promote --to 100");
    });
  },
  async "hurry what is being rolled out, and roll back"(week) {
    const [revision, www, mail] = [await inForce(week), anyAddress(week), anyAddress(week)];
    await week.expect({ [WWW]: www, [MAIL]: mail }, async () => {
      const staged = await week.run(`${week.apply({ ...week.files, www, mail })} --staged`);
      if (staged.code !== 0) return staged;
      await week.run(`record set cdn.example mail A ${mail}`);
      await week.run(`endpoint set web/f1 v4=${www}`);
      return week.run("rollout promote --to 100");
    });
    await week.change({}, `rollback ${revision} --yes`);
    await week.change({ [WWW]: week.files.www }, "endpoint reset web/f1");
  },
  async "add a zone that is being rolled out too, and roll back"(week) {
    const [revision, address] = [await inForce(week), anyAddress(week)];
    const { imported } = week.files;
    const zones = { ...imported.zones, "urgent.example": { file: "edge.zone" } };
    await week.expect({ [URGENT]: address }, async () => {
      const staged = await week.run(
        `${week.apply({ ...week.files, imported: { ...imported, zones } })} --staged`,
      );
      if (staged.code !== 0) return staged;
      await week.run(addZone(week, "urgent.example", `www A ${address}`));
      return week.run("rollout promote --to 100");
    });
    await week.change({}, `rollback ${revision} --yes`);
    await week.change({ [URGENT]: "REFUSED" }, "zone remove urgent.example");
  },
  async "a server joins"(week) {
    if (week.world.servers.some(({ name }) => name === NEW_SERVER)) return;
    await setRecord(week, "app");
    await joinCluster(week, anyAddress(week));
  },
  async "a certificate is renewed"(week) {
    const { world, dice } = week;
    if (!world.shape.hasTokens || !canShiftClock) return;
    const server = dice.pick(world.servers);
    ageCertificate(world, server);
    await week.holds("it is renewed", async () => lacksRenewal(server));
    await setRecord(week, "mail");
  },
  async "upgrade, and go back"(week) {
    const server = week.dice.pick(week.world.servers);
    await upgrade(week, server);
    await setRecord(week, week.dice.pick(["mail", "old", "app"]));
    if (week.dice.chance(0.7)) await upgrade(week, server);
  },
};
