// SPDX-License-Identifier: Apache-2.0
/** The work of an ordinary week. Each step says which answers it is meant to change. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Week } from "./week.ts";

const [WWW, MAIL, NEWS] = ["www", "mail", "news"].map((name) => `${name}.cdn.example A`);
const CUSTOMER = "www.customer.example A";
const SHOP = "www.shops.example";

const anyAddress = ({ dice }: Week): string => `198.18.${dice.below(256)}.${1 + dice.below(254)}`;
const inForce = async (week: Week): Promise<number> =>
  Number.parseInt((await week.run("revision")).text, 10);

type Done = Awaited<ReturnType<Week["expect"]>>;

const undo = (week: Week, done: Done) =>
  done && week.expect(done.before, () => week.run("undo --yes"));

function expectWarning(week: Week, done: Done, harm: RegExp): void {
  const warnings = done?.text.split("\n").filter((line) => /warning/i.test(line));
  if (warnings?.some((line) => harm.test(line)) === false)
    week.object("the harm is named", done.text);
}

/** Applies an edit of the checkout, and now and then rolls it back. */
async function edit(week: Week, change: Partial<Week["files"]>, meant = {}): Promise<void> {
  const [revision, files] = [await inForce(week), week.files];
  week.files = { ...files, ...change };
  const done = await week.expect(meant, week.apply);
  if (done === null || week.dice.chance(0.6)) return;
  week.files = files;
  await week.expect(done.before, () => week.run(`rollback ${revision} --yes`));
}

function addZone(week: Week, apex: string, record: string) {
  const file = join(week.world.folder, "new.zone");
  writeFileSync(file, `$TTL 60\n${record}\n`);
  return week.run(`zone add ${apex} --file ${file} --nameservers ns.invalid`);
}

async function setRecord(week: Week, name: string): Promise<Done> {
  const [question, address] = [`${name}.cdn.example A`, anyAddress(week)];
  return week.expect({ [question]: address }, () =>
    week.run(`record set cdn.example ${name} A ${address}`),
  );
}

const weigh = (week: Week) => week.run(`endpoint set web/f1 weight=${1 + week.dice.below(99)}`);

async function steer(week: Week, policy: string): Promise<void> {
  if (week.answers[`${SHOP} A`] !== "192.0.2.104") return;
  const meant = { [`${SHOP} A`]: "198.51.100.250", "shops.example AXFR": "refused" };
  const act = () => week.run(`steer add ${SHOP} policy=${policy} --replace`);
  const done = await week.expect(meant, act, policy === "four");
  expectWarning(week, done, /secondaries/);
  await undo(week, done);
}

export const WEEK_STEPS: Readonly<Record<string, (week: Week) => Promise<unknown>>> = {
  deploy(week) {
    const www = anyAddress(week);
    return edit(week, { www }, { [WWW]: www });
  },
  "edit a zone file"(week) {
    const news = anyAddress(week);
    return edit(week, { news }, { [NEWS]: news });
  },
  "change the TTL": (week) => edit(week, { ttl: week.files.ttl === 300 ? 60 : 300 }),
  "change a weight": (week) => week.expect({}, () => weigh(week)),
  async "set a record"(week) {
    const done = await setRecord(week, week.dice.pick(["mail", "old", "app"]));
    if (week.dice.chance(0.3)) await undo(week, done);
  },
  async "delete a record"(week) {
    const name = `${week.dice.pick(["old", "app"])}.cdn.example`;
    if (week.answers[`${name} A`] === "NXDOMAIN") return;
    const done = await week.expect({ [`${name} A`]: "NXDOMAIN" }, () =>
      week.run(`record remove cdn.example ${name} A`),
    );
    if (week.dice.chance(0.3)) await undo(week, done);
  },
  "steer an existing name": (week) => steer(week, "both"),
  "steer it to a pool without IPv6": (week) => steer(week, "four"),
  async "a customer comes or goes"(week) {
    const address = anyAddress(week);
    const done = await (week.answers[CUSTOMER] === "REFUSED"
      ? week.expect({ [CUSTOMER]: address }, () =>
          addZone(week, "customer.example", `www A ${address}`),
        )
      : week.expect({ [CUSTOMER]: "REFUSED" }, () => week.run("zone remove customer.example")));
    if (week.dice.chance(0.3)) await undo(week, done);
  },
  async "add a zone over a name"(week) {
    const address = anyAddress(week);
    const done = await week.expect({ [NEWS]: address }, () =>
      addZone(week, "news.cdn.example", `@ A ${address}`),
    );
    expectWarning(week, done, /news\.cdn\.example/);
    if (done) await week.expect(done.before, () => week.run("zone remove news.cdn.example"));
  },
  async "try files without zones"(week) {
    const file = join(week.world.folder, "empty.yaml");
    writeFileSync(file, "zones: {}\n");
    expectWarning(
      week,
      await week.expect({}, () => week.run(`apply ${file} --dry-run`), true),
      /shops\.example/,
    );
  },
  async "export, apply and roll back"(week) {
    const [revision, folder] = [
      await inForce(week),
      join(week.world.folder, `export${week.dice.seed()}`),
    ];
    await week.expect({}, () => week.run(`export ${folder}`));
    await week.expect({}, () => week.run(`apply ${folder}/azimuth.yaml --yes`));
    await week.expect({}, () => week.run(`rollback ${revision} --yes`));
  },
  async "roll out beside other changes"(week) {
    const [www, mail, later] = [anyAddress(week), anyAddress(week), anyAddress(week)];
    week.files = { ...week.files, www, mail };
    await week.expect({ [WWW]: www, [MAIL]: later }, async () => {
      const staged = await week.apply("--staged");
      if (staged.code !== 0) return staged;
      await week.run(`record set cdn.example mail A ${later}`);
      await weigh(week);
      return week.run("rollout promote --to 100");
    });
  },
  upgrade: (week) => week.expect({}, () => week.run("upgrade")),
};
