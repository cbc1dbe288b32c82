/** Builds the guest's disks on the host, which can reach the registries of Debian and npm. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CACHE, NODE_FOLDER, run, say } from "./host.ts";

const SYSTEM_PACKAGES =
  "linux-image-cloud-amd64,systemd-sysv,udev,dbus,kmod,dropbear,e2fsprogs,xfsprogs,curl,redis-tools," +
  "docker.io,docker-cli,docker-buildx,docker-compose";
/** Other users than root may not read the configuration that conda-forge's OpenSSL looks for. */
export const NODE_ENVIRONMENT = "OPENSSL_CONF=/dev/null";

const read = (path: string): string => readFileSync(path, "utf8");

/** Runs `script` in a folder of the cache, and returns the folder. Skips it if it and the `inputs` are unchanged. */
async function cached(name: string, inputs: readonly string[], script: string): Promise<string> {
  const folder = join(CACHE, "machine", name);
  const stamp = join(folder, "stamp");
  const hash = createHash("sha256")
    .update([script, ...inputs.map(read)].join("\0"))
    .digest("hex");
  if (existsSync(stamp) && read(stamp) === hash) return folder;
  say(`building ${folder}`);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  // In namespaces of its own, an interrupted script leaves neither processes nor mounts behind.
  const shell = "unshare --pid --kill-child --mount-proc bash -euo pipefail -c".split(" ");
  const variables = [
    `project=${process.cwd()}`,
    `node=${NODE_FOLDER}`,
    `PATH=${NODE_FOLDER}/bin:${process.env["PATH"]}`,
  ];
  await run(["env", ...variables, ...shell, `umask 022\n${script}`], folder);
  writeFileSync(stamp, hash);
  return folder;
}

/** Installs Debian and Node.js in `SUITE/tree`, and returns the path of the stamp. */
async function debian(suite: string, packages: string): Promise<string> {
  const folder = await cached(
    suite,
    [join(NODE_FOLDER, "include/node/node_version.h")],
    `debootstrap --variant=minbase --include=${packages} ${suite} tree
    cp -a "$node"/bin/{node,npm,npx} tree/usr/local/bin
    mkdir tree/usr/local/lib/node_modules
    cp -a "$node/lib/node_modules/npm" tree/usr/local/lib/node_modules
    # Without sources, apt-get succeeds offline for a package that is installed.
    rm -rf tree/etc/{apt/sources.list,resolv.conf} tree/var/{cache/apt,lib/apt/lists}/* tree/usr/share/{doc,locale,man}`,
  );
  return join(folder, "stamp");
}

/** A folder with `disk` (Debian 13 and the packed package), its `kernel`, and root's ssh `key`. */
export async function systemDisk(): Promise<string> {
  return cached(
    "system",
    [await debian("trixie", SYSTEM_PACKAGES), "dist/.build-stamp.json", "deploy/systemd/kvorum.service"],
    `cp -a ../trixie/tree tree
    npm pack "$project"
    npm install --global --prefix "$PWD/tree/usr/local" --no-audit ./kvorum-*.tgz
    ssh-keygen -t ed25519 -N "" -f key
    install -D key.pub tree/root/.ssh/authorized_keys
    echo machine > tree/etc/hostname
    echo 127.0.0.1 localhost machine > tree/etc/hosts
    printf '%s\\n' '[Match]' 'Name=en*' '[Network]' Address=10.0.2.15/24 LinkLocalAddressing=no > tree/etc/systemd/network/host.network
    # Docker falls back to public name servers unless one is named.
    echo nameserver 10.0.2.15 > tree/etc/resolv.conf
    echo DefaultEnvironment=${NODE_ENVIRONMENT} >> tree/etc/systemd/system.conf
    chroot tree systemctl enable systemd-networkd
    # These would slow down every boot.
    chroot tree systemctl disable docker containerd
    chroot tree systemctl mask timers.target getty.target ldconfig e2scrub_reap
    mv tree/boot/vmlinuz-* kernel
    mkfs.ext4 -E lazy_itable_init=0 -d tree disk 16G
    rm -r tree`,
  );
}

/**
 * A folder whose `disk` has what `docker build` needs without a network: the `clone`, the result of the Dockerfile's
 * first `stage`, and `base.tar` in the place of the official image of Node.js.
 */
export async function dockerDisk(): Promise<string> {
  const recipes = ["Dockerfile", "compose.yaml", "health.mjs"].map((name) => `deploy/docker/${name}`);
  const context = read(".dockerignore").match(/(?<=^!).+/gm)!;
  const firstStage = read(recipes[0]!)
    .split(/^FROM /m)[1]!
    .match(/(?<=^RUN ).+/gm)!;
  return cached(
    "docker",
    [await debian("bookworm", "tini"), "dist/.build-stamp.json", ".dockerignore", ...recipes],
    `mkdir -p tree/clone tree/stage
    (cd "$project"; tar -c --exclude node_modules ${context.join(" ")}) | tar -xC tree/clone
    cp -a tree/clone tree/stage/build
    ${firstStage.map((command) => `(cd tree/stage/build; ${command})`).join("\n")}
    tar -cC "$project" .dockerignore ${recipes.join(" ")} | tar -xC tree/clone
    # Every file takes long to copy under emulation, and Node.js loads none of these.
    find tree/stage -type f -regex '.*[.]\\(ts\\|map\\|md\\)' -delete
    tar -cC ../bookworm/tree -f tree/base.tar .
    mkfs.ext4 -E lazy_itable_init=0 -d tree disk 2G
    rm -r tree`,
  );
}
