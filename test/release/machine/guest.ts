/** A machine under QEMU's emulation. The host can connect to it on loopback, and it can connect to nothing. */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { launch, run, WAIT_LIMIT_MS } from "./host.ts";

const QEMU = [
  "qemu-system-x86_64 -nodefaults -no-reboot -display none -serial file:console.log",
  "-cpu Westmere -m 3G -device virtio-rng",
  // The guest's clock counts instructions. By the real clock, emulated nodes are too slow for their timeouts.
  "-icount shift=0",
  // The kernel boots from NVMe without an initial RAM disk.
  "-drive if=none,id=system,file=system.qcow2 -device nvme,drive=system,serial=system",
  "-drive if=virtio,file=second.qcow2",
].flatMap((words) => words.split(" "));
const KERNEL_OPTIONS =
  "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet no_timer_check " +
  // These only save time.
  "mitigations=off norandmaps init_on_alloc=0 cryptomgr.notests systemd.mask=modprobe@.service";
const SSH_OPTIONS = [
  "BatchMode=yes",
  "IdentitiesOnly=yes",
  // The default key exchange takes seconds under emulation.
  "KexAlgorithms=curve25519-sha256",
  "LogLevel=error",
  "StrictHostKeyChecking=no",
  "UserKnownHostsFile=/dev/null",
].map((option) => `-o${option}`);

export class Guest {
  /** The host's ports that lead to the guest's. */
  readonly ports: Readonly<Record<"ssh" | "resp", number>>;
  readonly #system: string;
  readonly #folder: string;
  #qemu: ChildProcess | null = null;

  /** `system` is the result of `systemDisk`. All that the guest writes goes to `folder`. */
  constructor(system: string, folder: string, port: number) {
    this.#system = system;
    this.#folder = folder;
    this.ports = { ssh: port, resp: port + 1 };
  }

  get isOn(): boolean {
    return this.#qemu !== null;
  }

  /** Boots with new disks. The second one, /dev/vda, is empty, or a copy of the `disk` in the folder `second`. */
  async bootFresh(second?: string): Promise<void> {
    for (const [name, source] of Object.entries({ system: this.#system, second })) {
      const backing = source === undefined ? [] : ["-F", "raw", "-b", join(source, "disk")];
      await run(["qemu-img", "create", "-f", "qcow2", ...backing, `${name}.qcow2`, "16G"], this.#folder);
    }
    await this.boot();
  }

  async boot(): Promise<void> {
    const { ssh, resp } = this.ports;
    const forwards = [`${ssh}-:22`, `${resp}-:7410`].map((ports) => `hostfwd=tcp:127.0.0.1:${ports}`);
    const network = `user,model=virtio,restrict=on,ipv6=off,${forwards.join()}`;
    const command = [
      ...QEMU,
      "-nic",
      network,
      "-kernel",
      join(this.#system, "kernel"),
      "-append",
      KERNEL_OPTIONS,
    ];
    this.#qemu = launch(command, this.#folder).once("exit", () => (this.#qemu = null));
    this.#qemu.stderr!.pipe(process.stderr);
    await this.until("ssh", () => this.run("echo up", 10).then(Boolean, () => false));
  }

  /** Runs a script as root, and returns its standard output. Throws if one of its commands fails. */
  run(script: string, connectSeconds = 300): Promise<string> {
    const login = ["-i", join(this.#system, "key"), "-p", String(this.ports.ssh), "root@127.0.0.1"];
    const command = `set -eo pipefail; PATH=/usr/local/bin:/usr/sbin:/usr/bin\n${script}`;
    return run(
      ["ssh", "-Fnone", `-oConnectTimeout=${connectSeconds}`, ...SSH_OPTIONS, ...login, command],
      this.#folder,
    );
  }

  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    const deadline = performance.now() + WAIT_LIMIT_MS;
    do {
      await sleep(1000);
      if (!this.isOn) throw new Error(`QEMU ended during the wait for ${what}`);
      if (performance.now() > deadline) throw new Error(`waited in vain for ${what}`);
    } while (!(await condition()));
  }

  /** Lets systemd shut down in order, and boots again. */
  async reboot(): Promise<void> {
    await Promise.all([
      once(this.#qemu!, "exit", { signal: AbortSignal.timeout(WAIT_LIMIT_MS) }),
      // The delay lets ssh end first.
      this.run("systemd-run --on-active=500ms --timer-property=AccuracySec=1ms systemctl reboot"),
    ]);
    await this.boot();
  }

  /** The guest loses its memory, and with it all that its kernel has not written to the disks. */
  async cutPower(): Promise<void> {
    if (this.#qemu?.kill("SIGKILL")) await once(this.#qemu, "exit");
  }
}
