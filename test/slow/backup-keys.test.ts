// SPDX-License-Identifier: Apache-2.0
/** Key files that systemd passes to the service. The commands see an /etc and a /run of their own. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { createFolder } from "../support/control.ts";
import { launcherEnv } from "../support/daemon.ts";
import { LAUNCHER } from "../support/program.ts";

const COPIES = "/run/credentials/azimuth.service";
const SCRIPT = `
mount -t tmpfs etc /etc
mount -t tmpfs run /run
azimuth() { "${process.execPath}" "${LAUNCHER}" "$@" -c /etc/azimuth/azimuth.yaml; }
restore() {
  mv /etc/azimuth "/etc/before-$1"
  azimuth restore "$1" | tail -1
  stat -c '%a %n' /etc/azimuth/keys /etc/azimuth/keys/*
  cat /etc/azimuth/keys/edge.key
}
umask 077
mkdir -p /etc/azimuth/keys
echo 'keys: { edge: { name: edge, algorithm: hmac-sha256, secretFile: ${COPIES}/keys_edge.key } }
zones: {}' >/etc/azimuth/azimuth.yaml
echo c2VjcmV0 | tee /etc/azimuth/keys/agent.token >/etc/azimuth/keys/edge.key
azimuth backup stopped.tar >&2
restore stopped.tar

mv /etc/azimuth/keys keys
azimuth backup without.tar | tail -1

# Release 0.4.0 always took the copy.
install -D -m 400 keys/edge.key ${COPIES}/keys_edge.key
azimuth backup copy.tar >&2
tar tf copy.tar | grep key
restore copy.tar
`;

test("key files return to /etc/azimuth/keys, also from systemd's copies", {
  skip: process.getuid?.() !== 0 && "needs root",
}, (t) => {
  const options = { cwd: createFolder(t).folder, env: launcherEnv(), stdio: "pipe" } as const;
  const printed = execFileSync("unshare", ["--mount", "sh", "-ec", SCRIPT], options);

  assert.equal(
    String(printed),
    `Start the server.
700 /etc/azimuth/keys
600 /etc/azimuth/keys/agent.token
600 /etc/azimuth/keys/edge.key
c2VjcmV0
It lacks /etc/azimuth/keys/edge.key, which the server needs.
outside${COPIES}/keys_edge.key
Start the server.
700 /etc/azimuth/keys
600 /etc/azimuth/keys/edge.key
c2VjcmV0
`,
  );
});
