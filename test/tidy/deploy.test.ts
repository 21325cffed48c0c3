// SPDX-License-Identifier: Apache-2.0
/** What starts the server elsewhere names what is here: files, the launcher, one and the same verb. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { ignoredIn } from "../../scripts/docker/build.ts";
import { readCommand, readCopy, readStages } from "../../scripts/docker/dockerfile.ts";
import { PLATFORM_PACKAGE } from "../../src/base/system/addon-file.ts";
import { createFolder } from "../support/control.ts";
import { codeOf, exists, filesIn, ROOT, read } from "./tree.ts";

const START = "bin/azimuth.mjs serve";

interface Manifest {
  readonly scripts: Readonly<Record<string, string>>;
  readonly files: readonly string[];
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly napi: {
    readonly binaryName: string;
    readonly packageName: string;
    readonly targets: readonly string[];
  };
}

const manifest = JSON.parse(read("package.json")) as Manifest;
const dockerfile = read("Dockerfile");

test("the Dockerfile is parsed as a container engine does, and unknown syntax is an error", () => {
  const text = `# a remark
ARG BASE=debian
FROM \${BASE} AS one
RUN a \\
# within
 && b
copy --from=zero /x  /y ./
FROM one AS two
`;
  assert.deepEqual(readStages(text, { BASE: "other" }), [
    {
      name: "one",
      from: "other",
      instructions: [
        { line: 4, word: "RUN", text: "a  && b" },
        { line: 7, word: "COPY", text: "--from=zero /x  /y ./" },
      ],
    },
    { name: "two", from: "one", instructions: [] },
  ]);
  const copy = readCopy("--from=zero /x  /y ./");
  assert.deepEqual(copy, { from: "zero", sources: ["/x", "/y"], target: "./" });
  assert.deepEqual(readCommand('--interval=1s CMD ["a", "b c"]'), ["a", "b c"]);
  const wrongs: readonly [string, RegExp][] = [
    ["FROM a AS b\nSHELL x", /^line 2: SHELL is not known$/],
    ["FROM a AS b\nRUN --mount=type=cache x", /^line 2: RUN has an option that is not known$/],
    ["FROM a AS b\nCOPY --link x y", /option that is not known/],
    ["FROM a", /wants "<image> AS <name>"/],
    ["RUN a", /before the first stage/],
    ["FROM $A AS b", /^A has no value$/],
    ["FROM a AS b\nRUN a \\", /ends within an instruction/],
  ];
  for (const [wrong, message] of wrongs) assert.throws(() => readStages(wrong, {}), { message });
  assert.throws(() => readStages("FROM a AS b", { C: "" }), /no build argument C/);
  assert.throws(() => readCommand("CMD a b"), Error);
});

test("the Dockerfile copies files that exist and that are sent to the builder", () => {
  const ignored = ignoredIn(ROOT);
  for (const path of ["node_modules/zod", "native/build/azimuth.node", "src/x.log", ".git/HEAD"]) {
    assert.ok(ignored(path), `.dockerignore lets ${path} through`);
  }
  const stages = readStages(dockerfile, {});
  for (const [index, stage] of stages.entries()) {
    const earlier = stages.slice(0, index).map(({ name }) => name);
    for (const { word, text } of stage.instructions) {
      if (word !== "COPY") continue;
      const { from, sources } = readCopy(text);
      if (from !== null) assert.ok(earlier.includes(from), `${stage.name} copies from ${from}`);
      for (const path of from === null ? sources : []) {
        assert.ok(exists(path), `Dockerfile copies ${path}`);
        assert.ok(!ignored(path), `.dockerignore leaves out ${path}`);
      }
    }
  }
});

test("one build argument leaves the addon out, and nothing else changes", () => {
  const native = (addon: string) => {
    const stages = readStages(dockerfile, { ADDON: addon });
    return { from: stages.find(({ name }) => name === "native")?.from, stages };
  };
  const [on, off] = [native("on"), native("off")];
  assert.equal(on.from, "native-on");
  assert.equal(off.from, "native-off");
  const others = (stages: typeof on.stages) => stages.filter(({ name }) => name !== "native");
  assert.deepEqual(others(on.stages), others(off.stages));
  assert.equal(native("").from, "native-");
  assert.match(dockerfile, /^ARG ADDON=on$/m);
});

test("the image runs as non-root with one capability, and its health check uses the command line", () => {
  const { name, instructions } = readStages(dockerfile, {}).at(-1)!;
  assert.equal(name, "runtime");
  const of = (word: string) => instructions.filter((one) => one.word === word);
  assert.deepEqual(
    of("USER").map(({ text }) => text),
    ["node"],
  );
  const rights = of("RUN").flatMap(({ text }) => text.match(/\bcap_\w+\S*/g) ?? []);
  assert.deepEqual(rights, ["cap_net_bind_service=+ep"]);
  const entry = readCommand(of("ENTRYPOINT")[0]!.text);
  const health = readCommand(of("HEALTHCHECK")[0]!.text);
  const [, config] = readCommand(of("CMD")[0]!.text);
  assert.deepEqual(health, [...entry, "status", "--config", config]);
});

test("installing a checkout builds the addon, and needs no platform-specific package", () => {
  assert.equal(manifest.scripts["prepare"], "node scripts/prepare.mjs");
  const { binaryName, packageName, targets } = manifest.napi;
  assert.equal(binaryName, "azimuth");
  assert.ok(PLATFORM_PACKAGE.startsWith(`${packageName}-`), PLATFORM_PACKAGE);
  const page = read("docs/internals/packaging.md");
  for (const target of targets) {
    assert.match(target, /-linux-gnu$/, "PLATFORM_PACKAGE knows GNU's C library alone");
    assert.ok(
      page.includes(`| ${target} |`),
      `docs/internals/packaging.md does not name ${target}`,
    );
  }
  assert.equal(manifest.optionalDependencies, undefined);
  assert.ok(!read("package-lock.json").includes(`"node_modules/${packageName}`));
});

test("the image, the systemd unit and the manual start the server in the same way", () => {
  const command = /^CMD (\[.*\])$/m.exec(read("Dockerfile"))![1]!;
  assert.deepEqual(JSON.parse(command), ["serve", "/etc/azimuth/azimuth.yaml"]);
  assert.match(read("Dockerfile"), /^ENTRYPOINT \["node", "\/azimuth\/bin\/azimuth\.mjs"\]$/m);
  for (const path of ["deploy/azimuth.service", "README.md", "docs/run.md"]) {
    assert.ok(read(path).includes(START), `${path} does not say "${START}"`);
  }
  const cli = filesIn("src/app/cli", ".ts").map((path) => codeOf(read(path), true));
  assert.ok(
    cli.some((code) => /["'`]serve\b/.test(code)),
    "src/app/cli has no verb serve",
  );
});

test("the unit hands over the key files that the guide names", () => {
  const unit = read("deploy/azimuth.service");
  const [, name, folder] = /^LoadCredential=(\w+):\/etc\/(.+)$/m.exec(
    read("deploy/azimuth-keys.conf"),
  )!;
  // An absolute path that is not there would keep the service from starting.
  assert.ok(/^ConfigurationDirectory=(.*)$/m.exec(unit)![1]!.split(" ").includes(folder!));
  assert.ok(read("docs/install.md").includes(`/run/credentials/azimuth.service/${name}_`));
});

test("a folder of keys is passed only on a systemd version that supports it", (t) => {
  for (const unit of ["azimuth", "azimuth-agent"]) {
    assert.doesNotMatch(read(`deploy/${unit}.service`), /^LoadCredential=/m);
  }
  const [credentials] = /^LoadCredential=.*$/m.exec(read("deploy/azimuth-keys.conf"))!;
  const versions = {
    "245 (245.4-4ubuntu3.24)": "SupplementaryGroups=azimuth",
    "247 (247.3-7+deb11u5)": "SupplementaryGroups=azimuth",
    "249 (249.11-0ubuntu3.12)": "SupplementaryGroups=azimuth",
    "252 (252.38-1~deb12u1)": credentials,
  };
  for (const [version, line] of Object.entries(versions)) {
    const { folder, write } = createFolder(t);
    chmodSync(write("systemctl", `#!/bin/sh\necho "systemd ${version}"; echo +PAM\n`), 0o755);
    const env = { PATH: `${folder}:/usr/bin:/bin` };
    execFileSync("sh", [join(ROOT, "deploy/azimuth-generator"), folder], { env });
    for (const unit of ["azimuth", "azimuth-agent"]) {
      const text = readFileSync(join(folder, `${unit}.service.d/50-azimuth.conf`), "utf8");
      assert.equal(text, `[Service]\n${line}\n`, version);
    }
  }
});

test("the agent's systemd unit starts the agent, and is shipped in the package", () => {
  const unit = read("deploy/azimuth-agent.service");
  assert.match(
    unit,
    /^ExecStart=.* \/opt\/azimuth\/bin\/azimuth\.mjs agent \/etc\/azimuth\/agent\.yaml$/m,
  );
  assert.ok(read("package.json").includes('"deploy/azimuth-agent.service"'));
  assert.ok(read("docs/load.md").includes("/run/credentials/azimuth-agent.service/keys_"));
});

test("the announcer's systemd unit runs beside the server, and is shipped in the package", () => {
  const unit = read("deploy/azimuth-announce.service");
  const server = read("deploy/azimuth.service");
  const [, command] = /^ExecStart=(.*) serve /m.exec(server)!;
  assert.ok(unit.includes(`\nExecStart=${command} announce /etc/azimuth/azimuth.yaml\n`));
  // With the state folder of the server it has the control socket, and must outlive the server.
  assert.ok(unit.includes(`\n${/^StateDirectory=.*$/m.exec(server)![0]}\n`));
  assert.doesNotMatch(unit, /^(?:BindsTo|PartOf|Requires)=/m);
  assert.ok(read("package.json").includes('"deploy/azimuth-announce.service"'));
});

test("the compose file is YAML and builds the image of this tree", () => {
  const compose = parse(read("deploy/compose.yaml")) as {
    services: {
      azimuth: { build: { context: string }; ports: string[]; cap_add: string[]; tmpfs: string[] };
    };
  };
  // The binary of the image carries it, and is not started where it is denied.
  assert.deepEqual(compose.services.azimuth.cap_add, ["NET_BIND_SERVICE"]);
  assert.ok(exists(`deploy/${compose.services.azimuth.build.context}/Dockerfile`));
  assert.deepEqual(
    compose.services.azimuth.ports,
    ["udp", "tcp"].map((transport) => `\${AZIMUTH_PUBLISH:-53}:53/${transport}`),
  );
  assert.deepEqual(compose.services.azimuth.tmpfs, ["/tmp"]);
});
