// SPDX-License-Identifier: Apache-2.0
/** Every verb from words to calls, and every end with its exit code. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runProgram } from "../../../../src/app/cli/program.ts";
import { verbs } from "../../../../src/app/cli/verbs.ts";
import { Breach } from "../../../../src/base/common/assert.ts";
import type { ExplainQuery } from "../../../../src/state/documents/documents.ts";
import { story } from "../api/sample.ts";
import { type AllActions, fakeActions, fakeTerminal, run } from "./fake.ts";

/** Actions that note what they are called with. */
function noting(): { readonly calls: unknown[][]; readonly actions: Partial<AllActions> } {
  const calls: unknown[][] = [];
  const fake = fakeActions();
  return {
    calls,
    actions: {
      serve: async (config) => {
        calls.push(["serve", config]);
        return 0;
      },
      check: (config) => {
        calls.push(["check", config]);
        return fake.check(config);
      },
      compile: (config, out) => {
        calls.push(["compile", config, out]);
        return fake.compile(config, out);
      },
      explainOffline: async (config, query) => {
        calls.push(["explain", config, query]);
        return story;
      },
      checkZone: (request) => {
        calls.push(["zone check", request]);
        return fake.checkZone(request);
      },
      importConfig: (from, file, target) => {
        calls.push(["import", from, file, target.zonesFolder]);
        return fake.importConfig(from, file, target);
      },
      controlSocket: async (config) => {
        calls.push(["socket", config]);
        return "/nowhere/control.sock";
      },
    },
  };
}

test("the arguments of a command reach its action", async () => {
  const query: ExplainQuery = {
    name: "www.example.org",
    type: "A",
    client: "127.0.0.1",
    subnet: "",
    transport: "udp",
  };
  const full = { ...query, type: "AAAA", client: "::1", subnet: "192.0.2.0/24", transport: "tcp" };
  const here = "/etc/here/azimuth.yaml";
  const zones = "/etc/here/azimuth-zones";
  const zone = { apex: "a.example", file: "/etc/here/z" };
  const cases: readonly (readonly [string, readonly unknown[]])[] = [
    ["serve", ["serve", here]],
    ["serve x.yaml", ["serve", "/etc/here/x.yaml"]],
    ["serve -c x.yaml", ["serve", "/etc/here/x.yaml"]],
    ["check --config=/abs/x.yaml", ["check", "/abs/x.yaml"]],
    ["check x.yaml -c ./x.yaml", ["check", "/etc/here/x.yaml"]],
    ["compile", ["compile", here, null]],
    ["compile -o t.image", ["compile", here, "t.image"]],
    ["compile x.yaml --output t.image", ["compile", "/etc/here/x.yaml", "t.image"]],
    ["explain www.example.org --offline", ["explain", here, query]],
    [
      "explain www.example.org AAAA --offline --tcp --client ::1 --subnet 192.0.2.0/24 -c x.yaml",
      ["explain", "/etc/here/x.yaml", full],
    ],
    ["zone check a.example z", ["zone check", { ...zone, config: null, strict: false }]],
    [
      "zone check a.example /etc/here/z --strict -c x.yaml",
      ["zone check", { ...zone, config: "/etc/here/x.yaml", strict: true }],
    ],
    [
      "zone check a.example -",
      [
        "zone check",
        { apex: "a.example", file: "/etc/here/-", isInput: true, config: null, strict: false },
      ],
    ],
    ["stop", ["socket", here]],
    ["zone reload a.example -c x.yaml", ["socket", "/etc/here/x.yaml"]],
    ["zone status", ["socket", here]],
    ["import nsd nsd.conf", ["import", "nsd", "/etc/here/nsd.conf", zones]],
    ["import bind /x/named.conf --strict", ["import", "bind", "/x/named.conf", zones]],
    ["import gdnsd config --zones z", ["import", "gdnsd", "/etc/here/config", "/etc/here/z"]],
    ["status", ["socket", here]],
    ["reload -c x.yaml", ["socket", "/etc/here/x.yaml"]],
  ];
  for (const [line, call] of cases) {
    const { calls, actions } = noting();
    await run(line, actions);
    assert.deepEqual(calls, [call], line);
  }
});

test("a usage error exits with 2 and does nothing", async () => {
  for (const line of [
    "",
    "chekc",
    "--nonsense",
    "check a b",
    "check a -c b",
    "check --json=x",
    "check --color=sometimes",
    "completion",
    "completion tcsh",
    "stop now",
    "explain",
    "explain a..b",
    "explain www.example.org NONSENSE",
    "explain www.example.org --client 010.0.0.1",
    "explain www.example.org --subnet 192.0.2.1/24",
    "explain www.example.org --offline --socket x",
    "zone",
    "zone fly a.example",
    "zone reload",
    "zone reload a..b",
    "zone check a.example",
    "zone diff a.example",
    "zone dump a.example z",
    "import",
    "import bind",
    "import tinydns x",
    "transitions --limit 0",
    "transitions --limit x",
    "status surplus",
    "version -c x",
  ]) {
    const { calls, actions } = noting();
    const { code, out, err } = await run(line, actions);
    assert.equal(code, 2, line);
    assert.equal(out, "", line);
    assert.notEqual(err, "", line);
    assert.deepEqual(calls, [], line);
  }
});

test("a missing configuration is a usage error that lists the searched paths", async () => {
  const exists = () => false;
  for (const line of ["check", "serve", "status", "explain www.example.org --offline"]) {
    const { code, err } = await run(line, {}, { exists });
    assert.equal(code, 2, line);
    assert.match(err, /neither \.\/azimuth\.yaml nor \/etc\/azimuth\/azimuth\.yaml/, line);
  }
});

test("an unreachable server gives exit code 3, whether its socket is missing or unknown", async () => {
  const lines = [
    "status",
    "zones",
    "endpoints",
    "transitions",
    "reload",
    "explain www.example.org",
  ];
  for (const line of lines) {
    const there = await run(`${line} --socket /nowhere/control.sock`);
    assert.equal(there.code, 3, line);
    assert.match(
      there.err,
      /^azimuth: no server answers at \/nowhere\/control\.sock: the socket does not exist/,
    );
    const unknown = await run(line);
    assert.equal(unknown.code, 3, line);
    assert.match(unknown.err, /give --socket/);
  }
});

test("a configuration that does not exist is reported as missing, not as wrong", async () => {
  const actions = { controlSocket: async () => null };
  const missing = await run("status -c missing.yaml", actions);
  assert.equal(missing.code, 3);
  assert.match(missing.err, /the configuration \/etc\/here\/missing\.yaml does not exist/);
  assert.match(
    (await run("status", actions)).err,
    /cannot find the state folder .* correct that file/,
  );
});

test("help and version print to stdout and exit with 0", async () => {
  for (const line of ["--help", "help", "help check", "--version", "-v", "-V", "version"]) {
    const { code, out, err } = await run(line);
    assert.deepEqual([code, err], [0, ""], line);
    assert.notEqual(out, "", line);
  }
  for (const flag of ["--version", "-v", "-V"]) assert.equal((await run(flag)).out, "0.1.0\n");
  assert.equal((await run("version")).out, `azimuth 0.1.0, node ${process.versions.node}\n`);
  assert.deepEqual(JSON.parse((await run("version --json")).out), {
    program: "azimuth",
    version: "0.1.0",
    node: process.versions.node,
  });
});

test("the help of a verb has its options, examples and exit codes", async () => {
  for (const row of verbs) {
    const { code, out } = await run(`${row.name} --help`);
    assert.equal(code, 0);
    for (const option of row.options) assert.ok(out.includes(option.flags), option.flags);
    for (const example of row.examples) assert.ok(out.includes(`  ${example.line}\n`));
    for (const exit of ["0", "1", "2", "3", "70"])
      assert.match(out, new RegExp(`^  ${exit} +\\w`, "m"));
  }
});

test("a failed assertion exits with 70 and a stack, and a system error with 1 and one line", async () => {
  const breach = await run("check", {
    check: async () => {
      throw new Breach("index past a segment");
    },
  });
  assert.equal(breach.code, 70);
  assert.match(breach.err, /please report this\nBreach: index past a segment\n {4}at /);

  const denied = await run("compile -o /x", {
    compile: async () => {
      throw Object.assign(new Error("EACCES: permission denied, open '/x'"), {
        code: "EACCES",
        path: "/x",
      });
    },
  });
  assert.equal(denied.code, 1);
  assert.equal(denied.err, "azimuth: /x: permission denied\n");
});

test("the program exits with the exit code of the server", async () => {
  assert.equal((await run("serve", { serve: async () => 70 })).code, 70);
});

test("the program runs a command when it is called as the entry point does", async () => {
  const terminal = fakeTerminal();
  await runProgram(fakeActions(), ["check"], terminal);
  assert.equal(terminal.output.finished, 0);
  assert.equal(terminal.output.out, "Read: zones 3, policies 2.\nNo findings.\n");
});

test("help accepts a multi-word command, and refuses an unknown one", async () => {
  const full = await run("help zone check");
  assert.equal(full.code, 0);
  assert.match(full.out, /^Usage: azimuth zone check /);
  for (const line of ["help nope", "help zone nope"]) {
    const { code, err } = await run(line);
    assert.equal(code, 2);
    assert.match(err, /unknown command 'nope'/);
  }
});
