/**
 * For each page, the everyday words in which people describe its subject before they know the manual's terms. The
 * search indexes them with the page's introduction, and never shows them. The lists are model-written.
 */
export const KEYWORDS = {
  index: `What is Kvorum? What is this? overview introduction, get started, license, free of charge for commercial use,
    price`,
  changelog: `what is new, what has changed in version release notes, breaking changes`,
  "start/tutorial": `get started, install set up, first application, beginner, new project, delete development data`,
  "start/alternatives": `should I use this or postgres mysql mongodb sqlite redis etcd firebase, compare, better worse,
    instead, why not, right for my project, when not to use`,

  "course/two-copies": `keep two databases copies in sync identical same value, stateful, broadcast an update to
    everyone is not enough, dropped message, omission failure, byzantine, inconsistent diverge drift apart, why replicate,
    lying malicious node sends false information, kinds of failures`,
  "course/retries": `safe to send a request again, repeated duplicate counted twice, acknowledgement lost, like unlike
    counter, at most at least exactly once, replay protection, dual write to database and queue first, order, atomicity`,
  "course/primary-and-backups": `master slave, leader crashes fails, standby promoted, wait for all replicas or only
    one, answer early, lag behind, fast or safe, acknowledged data lost, single point of failure, passive, two leaders`,
  "course/state-machines": `same input order output on every node, deterministic, front end, replica manager, numbered
    messages, crashed node recovers returns, update it with what it missed during downtime, state transfer, snapshot`,
  "course/chains": `head tail middle, pass a write along a line of nodes, pipeline, dirty clean read, broken link`,
  "course/raft": `consensus agree, vote elect a new leader, in charge, candidate follower term, leader crashes fails,
    majority quorum, odd number of nodes, tie, heartbeat, log, missed entries, tolerate failures, how many may break`,
  "course/paxos": `consensus, replicas agree decide on a single value without a leader, proposer acceptor writer,
    proposal number ballot, prepare promise accept phase, viral propagation, competing proposals livelock`,
  "course/consistency": `strong strict eventual sequential, stale old wrong value, read from a follower, own writes,
    network split cut partition, availability, two of three, both together, trade-off, speed latency, both sides halves
    keep accepting writes`,
  "course/data-that-merges": `multi-master, write anywhere, concurrent edit by two people, conflict, last write wins,
    timestamp, deleted removed element returns, monotonic multi-value register, node crashed and another accepts its
    writes, fix repair a stale copy on read, sloppy quorum, how many replicas answer a read or write`,
  "course/epidemics": `spread news information like an infection virus, infected susceptible removed, stop a rumor,
    tell neighbours, p2p, find missing data, set difference, hash tree, periodic sync, detect a crashed node, heartbeat
    ping, compare big data sets cheaply`,
  "course/broadcast": `multicast, send one message to all, arrive in the wrong order, reorder, hold back, best effort,
    eager reliable, relay forward, sender crashes, atomic delivery, answer shown before its question`,
  "course/shards-and-rings": `split divide distribute spread data over nodes, too big for one, which node stores a
    key, partition fragment, load balance, bigger stronger node takes more, weight, add or remove a node, keys move,
    locality, sharding versus replication`,
  "course/transactions": `2pc, all or nothing, everyone agrees votes before commit, prepare abort, coordinator
    crashes, blocked participant, distributed atomic, transfer money, acid`,
  "course/leases-and-routing": `lease runs out expires, in charge for a limited time, owner, zookeeper, paused holder,
    sticky session, lookup service, load balancer proxy, mesh subsetting, query of death`,
  "course/exercises": `homework assignment practice, implement a protocol myself, graded`,

  "concepts/choosing-a-protocol": `choose best right replication for my data, compare, pros cons, trade-off,
    guarantees,
    leader crashes fails, new leader, failover time, how a write is stored, acknowledged durable`,
  "concepts/merging": `concurrent writes to the same key, who wins, last write wins, overwrite, multi-value,
    resolve`,
  "concepts/objects": `difference between served and replicated classes, which one to choose`,
  "concepts/trust": `reliable safe mature, production ready, tested, proof, jepsen, chaos`,

  "guides/caching": `cache full, evict old keys, lru lfu, memory size limit`,
  "guides/channels": `pubsub, notify listeners, send events to all subscribers, topic, fan out`,
  "guides/client": `sdk library, connect from typescript javascript, key disappears expires after a time, told
    notified when a key changes`,
  "guides/directories": `sticky session, keep a user on the same node, affinity, game chat room, service discovery
    lookup`,
  "guides/fleets": `query filter search all objects, secondary index, devices by status, object does not exist, typo creates`,
  "guides/gateway": `authorization permissions, who may call, login, browser access, websocket, https behind nginx`,
  "guides/http": `rest api, curl fetch, json, python go java`,
  "guides/locks": `mutex, mutual exclusion, only one process at a time, singleton, critical section`,
  "guides/pages": `browser frontend, react hook, live realtime updates, user interface`,
  "guides/postgres": `sql database and queue together, dual write, which first, atomic, keep consistent`,
  "guides/presence": `who is online, typing indicator, cursors`,
  "guides/queues": `background task, two workers process the same job element, consumer producer, retry failed, dead
    letter, delay priority`,
  "guides/tenants": `saas, customer, delete all data of a user, gdpr, right to be forgotten`,
  "guides/timers-and-messages": `cron, schedule, periodic recurring task, daily nightly hourly, delay, reminder alarm`,
  "guides/transactions": `change several keys atomically, all or nothing, acid, rollback, move money between accounts`,

  "reference/limits": `limit on the size length number of a key value object request, too big large long`,
  "reference/platforms": `supported operating system, linux macos windows, required node.js version, bun deno, browsers`,

  "operating/backups": `save a nightly daily copy, snapshot dump, protect against mistakes disaster, bucket, offsite,
    cloud, archive`,
  "operating/restoring": `undo, deleted by accident mistake, recover data, go back to an earlier state, disaster`,
  "operating/clusters": `restart nodes one by one, rolling, patch, add remove replace a broken node, crashed node
    recovers, new ip address, too much memory, oom, clock skew ntp, refuses to start, see list nodes and leaders`,
  "operating/console": `web ui, admin panel, gui, browse keys, see look at inspect my data`,
  "operating/deploying": `docker, default ports to listen on,
    install set up in production, big size of nodes, hardware cpu memory, container, firewall,
    service starts automatically at boot`,
  "operating/disks": `hard drive ssd storage volume, full, run out of space, failed broken, io error, sluggish lagging
    overloaded node holds up the rest, straggler, gray failure, latency spikes, damaged files, checksum, bit rot, power
    loss, check verify that replicas hold the same data`,
  "operating/import-export": `migrate move copy data from redis, dump to a json file, load seed, clone production for
    a test environment`,
  "operating/load-testing": `benchmark, stress test, requests per second, capacity, how fast`,
  "operating/keyspaces": `switch convert an existing keyspace to a different protocol`,
  "operating/monitoring": `notified paged when something is wrong, alarm, dashboard, healthy status, observability`,
  "operating/quarantine": `poison pill, bad request crashes every node, crash loop`,
  "operating/recovery": `cluster crashed stuck unavailable, quorum majority lost, most nodes gone for good, no leader,
    emergency, troubleshoot, requests fail or time out, follower lags behind, dropped excluded replica, isr`,
  "operating/regions": `survive the crash of a whole region, geo, continent country, far away users, latency, data
    residency, keep data in the eu, wan, main site lost, disaster failover`,
  "operating/scaling": `add more nodes, grow shrink, scale out, horizontal, rebalance, replication factor, drain,
    crashed node, planned maintenance, from one node to three, more fewer shards, split a hot busy large keyspace,
    repartition, all cpu cores, multi-core, threads, vertical`,
  "operating/security": `encrypt traffic connections, certificates renew rotate, password forgot reset, access control
    permissions acl, read-only user, keep strangers attackers out, create an account, tls expired`,
  "operating/upgrades": `update install a new version release, zero downtime, rolling, rollback to the previous
    version, old and new side by side`,
};
