// SPDX-License-Identifier: Apache-2.0
/** `init --xdp` and `azimuth xdp` with the Debian package under a real systemd, which has to grant the capabilities. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bootGuest, skipGuests } from "../../machine/nspawn.ts";
import { buildDebianPackage } from "../../machine/packages.ts";
import { buildRoot } from "../../machine/root.ts";
import { zoneText } from "../../support/daemon.ts";
import { xdpReason } from "../../support/kernel/xdp.ts";
import { nativeForTests } from "../../support/native.ts";

const { addon, reason } = nativeForTests();
const skip = skipGuests || xdpReason(addon, reason);

const AT_CLIENT = "nsenter --net=/run/netns/client";
const DIG = `${AT_CLIENT} dig @192.0.2.53 +short +tries=1 +time=1 ns1.example.org`;
/** Has queries arrive while the command runs. */
const amidQueries = (command: string): string =>
  `(for i in $(seq 3000); do ${DIG} || true; sleep 0.05; done) >/dev/null 2>&1 &
  trap "kill $!" EXIT; ${command}`;
const GRANTED = "systemctl show --value --property=AmbientCapabilities azimuth";

test("init enables XDP for the service, `xdp off` disables it, and `xdp on` enables it again", {
  skip,
}, async (t) => {
  const [root, deb] = await Promise.all([buildRoot(), buildDebianPackage()]);
  const { run, write } = await bootGuest(t, root, [
    `--bind-ro=${deb}:/srv/azimuth.deb`,
    "--bind-ro=/usr/sbin/ethtool:/usr/sbin/ethtool",
    "--capability=CAP_BPF,CAP_PERFMON",
    "--system-call-filter=bpf",
  ]);
  // A veth takes frames from XDP only with GRO, or with a program of its own.
  await run(`ip netns add client
    ip link add eth0 up type veth peer name far netns client
    ip address add 192.0.2.53/24 dev eth0
    ${AT_CLIENT} ip address add 192.0.2.1/24 dev far
    ${AT_CLIENT} ip link set far up
    ${AT_CLIENT} ethtool -K far gro on; ethtool -K eth0 tso off
    systemctl stop systemd-resolved
    dpkg --install /srv/azimuth.deb`);

  assert.match(await run("azimuth init --xdp"), /as the service azimuth.*XDP is attached to eth0/s);
  assert.equal(
    await run(GRANTED),
    "cap_net_bind_service cap_net_admin cap_lease cap_perfmon cap_bpf",
  );
  await write("zone", zoneText(1));
  await run("azimuth zone add example.org --file zone");
  assert.match(
    await run(amidQueries("azimuth xdp check")),
    /XDP answers queries on eth0 in native/,
  );

  await run("azimuth xdp off; systemctl restart azimuth");
  assert.equal(await run(GRANTED), "cap_net_bind_service cap_lease");
  assert.equal(await run(DIG), "127.0.0.1");

  await run("azimuth xdp on");
  assert.match(
    await run(amidQueries("azimuth xdp check")),
    /XDP answers queries on eth0 in native/,
  );
});
