// SPDX-License-Identifier: Apache-2.0
/** The commands of docs/git.md, with git, on a machine that has only the address, a token and the certificate. */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { appendFileSync, chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createNewcomer } from "../../support/cluster/newcomers.ts";
import { createSite, launcherEnv, untilPasses } from "../../support/daemon.ts";
import { isLong } from "../../support/long.ts";
import { netnsReason } from "../../support/netns.ts";
import { createStar } from "../../support/netns-star.ts";
import { findDaemon } from "../../support/peers/peers.ts";
import { LAUNCHER } from "../../support/program.ts";

const PAGE = readFileSync(join(import.meta.dirname, "../../../docs/git.md"), "utf8");
const [TOKEN, CONNECT, EXPORT, PREVIEW, APPLY] = Array.from(
  PAGE.matchAll(/^```sh\n([^`]*)```/gm),
  ([, block]) => block,
);
const ZONE = "exported-zones/example.org.zone";
const [INLINE_SECRET, FILE_SECRET] = [1, 2].map((one) => Buffer.alloc(32, one).toString("base64"));
const COMMIT = "git add --all && git commit --quiet --message edit";

const skip = netnsReason() || (findDaemon("dig") === null && "needs dig");

/** Starts a server, and a CI machine with a git repository, a token and the certificate. */
async function createWorld(t: TestContext) {
  const star = createStar(t, ["ns1", "ci"]);
  const server = await createNewcomer(t, "ns1", star.inside("ns1", []));
  const home = createSite(t, {});
  home.write("bin/azimuth", `#!/bin/sh\nexec "${process.execPath}" "${LAUNCHER}" "$@"\n`);
  chmodSync(home.path("bin/azimuth"), 0o755);
  home.write(".gitconfig", "[user]\nname = CI\nemail = ci@example.org\n");
  const PATH = `${home.path("bin")}:${process.env["PATH"]}`;
  const env = { ...launcherEnv(), PATH, HOME: home.folder };

  const runShell = async (host: string, cwd: string, script: string, wanted: number) => {
    const [program, ...words] = star.inside(host, ["sh", "-ec", script]);
    const { code, text } = await new Promise<{ code: unknown; text: string }>((resolve) =>
      execFile(program, words, { cwd, env }, (error, out, err) =>
        resolve({ code: error ? error.code : 0, text: out + err }),
      ),
    );
    assert.equal(code, wanted, `${host}$ ${script}\n${text}`);
    return text;
  };
  const onServer = (script: string) => runShell("ns1", server.folder, script, 0);
  // The mount ends with the command. It hides the files of the server, also behind links.
  const prelude = `mount -t tmpfs none ${server.folder}\n${CONNECT.replace("ns1.example.net", star.host("ns1"))}`;
  const inCi = (script: string, wanted = 0) =>
    runShell("ci", home.path("dns"), prelude + script, wanted);

  await onServer(`azimuth init --cluster --api '*:8443' --name ns1 --config azimuth.yaml
    azimuth zone add example.org --nameservers ns1.example.net --dnssec on
    azimuth steer add www.example.org 192.0.2.11@Frankfurt 198.51.100.11@IAD --yes
    ${TOKEN}`);
  home.write("ci.token", server.read("ci.token"));
  home.write("api.crt", server.read("state/api.crt"));
  execFileSync("git", ["init", "--quiet", home.path("dns")]);

  const read = (path: string): string => readFileSync(home.path(`dns/${path}`), "utf8");
  return {
    server,
    home,
    onServer,
    inCi,
    read,
    append: (path: string, text: string) => appendFileSync(home.path(`dns/${path}`), text),
    replace(path: string, from: string, to: string): void {
      assert.ok(read(path).includes(from), read(path));
      home.write(`dns/${path}`, read(path).replace(from, to));
    },
    dig: async (question: string) =>
      (await inCi(`dig @${star.host("ns1")} +short ${question}`)).trim(),
    /** Its output: nothing if the files are those of the last commit. */
    exportAgain: () => inCi("azimuth export . --force >/dev/null; git status --short; git diff"),
  };
}

test("the workflow of the manual runs on another machine", { skip }, async (t) => {
  const { server, home, onServer, inCi, read, append, replace, dig, exportAgain } =
    await createWorld(t);

  await t.test(
    "the export has no server-specific parts, and is the same a second time",
    async () => {
      await inCi(EXPORT);
      assert.equal(await inCi("git ls-files"), `azimuth.yaml\n${ZONE}\n`);
      assert.doesNotMatch(read("azimuth.yaml"), /^node:|identity|state/m);

      // A token is a change of the store that no export has.
      home.write(
        "shop.token",
        await onServer("azimuth token add shop --role operate --zones example.org 2>/dev/null"),
      );
      assert.equal(await exportAgain(), "");
    },
  );

  await t.test("the token of one zone cannot export", async () => {
    const refusal = await inCi("azimuth export ../other --token-file ../shop.token", 1);
    assert.match(refusal, /limited to zones/);
  });

  await t.test("the first apply leaves the founder without a warning", async () => {
    assert.match(await inCi(APPLY), /in force on ns1/);
    assert.doesNotMatch(await onServer("azimuth reload"), /differs/);
    assert.equal(await exportAgain(), "");
  });

  await t.test("an edit is previewed, applied and served with signatures", async () => {
    replace("azimuth.yaml", "192.0.2.11", "192.0.2.12");
    append("azimuth.yaml", `keys:\n  inline: { secret: "${INLINE_SECRET}" }\n`);
    append(ZONE, 'note 60 TXT "``` @everyone <img src=x>"\n');
    await onServer("azimuth record set example.org api A 192.0.2.7");

    await inCi(`${COMMIT}\n${PREVIEW}`);
    const preview = read("../preview.md");
    assert.match(preview, /^### DNS preview: passed\n/);
    assert.match(preview, /^````diff\n.*^\+.*192\.0\.2\.12.*^\+note 60 TXT.*^````$/ms);
    assert.ok(!preview.includes(INLINE_SECRET), preview);
    assert.equal(await dig("www.example.org +subnet=85.214.0.0/24"), "192.0.2.11");

    await inCi(APPLY);
    assert.match(
      await dig("www.example.org +subnet=85.214.0.0/24 +dnssec"),
      /^192\.0\.2\.12\nA 13 /,
    );
    assert.equal(await dig("note.example.org TXT"), '"``` @everyone <img src=x>"');
    assert.equal(await dig("api.example.org"), "192.0.2.7");
  });

  await t.test("the next export has the change by API, and no secret", async () => {
    await inCi(EXPORT);
    assert.match(read(ZONE), /^api\b.*192\.0\.2\.7$/m);
    assert.match(read("azimuth.yaml"), /inline: \{ secret: "kept-on-servers" \}/);
  });

  await t.test("the server checks its own files, and keeps the secret", async () => {
    append("azimuth.yaml", "  transfer: { secretFile: transfer.key }\n");
    assert.match(
      await inCi(`${COMMIT}\n${PREVIEW}`, 1),
      /Not checked, because this machine lacks them: transfer\.key\./,
    );
    assert.match(read("../preview.md"), /failed.*on ns1, \S+transfer\.key error SECRET_FILE/s);

    writeFileSync(join(server.folder, "transfer.key"), FILE_SECRET);
    assert.ok(!(await inCi(APPLY)).includes(INLINE_SECRET));
    assert.ok(server.read("state/cluster/config/azimuth.yaml").includes(`"${INLINE_SECRET}"`));
    assert.equal(await exportAgain(), "");
  });

  await t.test("an edit that will not be served fails, until the next export", async () => {
    const edit = `echo 'late 60 A 192.0.2.8' >>${ZONE}\n${COMMIT}\n`;
    await inCi(edit);
    await onServer("azimuth zone remove example.org --force");
    if (isLong)
      assert.match(await inCi(APPLY, 1), /are ignored, because the zone was deleted by API/);

    await onServer("azimuth undo --yes");
    assert.match(await inCi(APPLY, 1), /is managed by API.*nothing was changed/s);
    if (!isLong) return;

    await inCi(EXPORT + edit + APPLY);
    await untilPasses("it is served", async () =>
      assert.equal(await dig("late.example.org"), "192.0.2.8"),
    );
  });

  await t.test("an export with the section node applies", async () => {
    await onServer(`azimuth record set example.org old A 192.0.2.9
      azimuth export ${home.path("whole")} && cp -a ${home.path("whole")}/. ${home.path("dns")}`);
    assert.match(read("azimuth.yaml"), /^node:/m);
    assert.match(await inCi("find . -type l"), /signing\.secret/);

    replace(ZONE, "192.0.2.9", "192.0.2.10");
    await inCi(PREVIEW + APPLY);
    assert.equal(await dig("old.example.org"), "192.0.2.10");

    await inCi("azimuth export . --force");
    assert.equal(await inCi("find . -type l"), "");
    assert.doesNotMatch(read("azimuth.yaml"), /^node:/m);
  });

  await t.test("an export into the folder of the server keeps its section node", async () => {
    await onServer(
      "azimuth export out --checkout && diff -r -x .git -x state -I 'azimuth revision' out ~/dns",
    );
    await onServer("azimuth export . --force");
    assert.match(server.read("azimuth.yaml"), /^node:/m);
  });

  await t.test("without --checkout, commands in an export find its server", async () => {
    const own = server.read("azimuth.yaml").replace(/state: .*/, `state: ${server.state}`);
    writeFileSync(join(server.folder, "azimuth.yaml"), own);

    assert.match(await onServer("azimuth export whole"), /For git, export .* --checkout/);
    await onServer("cd whole && azimuth check && azimuth apply azimuth.yaml --yes");
  });
});
