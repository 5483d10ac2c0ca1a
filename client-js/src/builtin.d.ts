// The methods that come with the server. Written from their schemas: do not edit.

/** Methods of an application: `{ 'chat:send': { params: { text: string }; answer: number } }`. */
export type MethodTypes = object;

type Of<T, K extends string, Unknown> = T extends Record<K, infer Found> ? Found : Unknown;

/** What a method takes: as the application says, or as the server describes it. */
export type Params<Own, M> = M extends keyof Own
  ? Of<Own[M], 'params', unknown>
  : M extends keyof BuiltinMethods ? BuiltinMethods[M]['params'] : unknown;

/** What a method answers. */
export type Answer<Own, M> = M extends keyof Own
  ? Of<Own[M], 'answer', any>
  : M extends keyof BuiltinMethods ? BuiltinMethods[M]['answer'] : any;

export interface BuiltinMethods {
  /** Lists records of the audit log, the newest first. */
  "audit:list": { params: {
    /** Only this action, such as "auth.login", actions that begin with this text, or all that end with it, such as "create". */
    action?: string | null;
    /** The value of `before` from the previous page: only records before this number. */
    before?: number | null;
    /** The maximum number of records to return, at most 1000. */
    limit?: number | null;
    /** Only records from this time on, such as "2026-12-24T00:00:00Z". */
    since?: string | null;
    /** Only actions on this target, such as "user:ann", or on targets that begin with this text. */
    target?: string | null;
    /** Only records before this time. */
    until?: string | null;
    /** Only actions of the user with this name or id. */
    user?: string | null;
  } | null; answer: AuditRecords };
  /** Verifies the hash chain of the audit log, which shows whether records were changed or removed. */
  "audit:verify": { params: {} | null; answer: AuditVerified };
  /** Authenticates the session with an access token or an API key. */
  "auth:authenticate": { params: {
    /** An access token. */
    accessToken?: string | null;
    /** An API key. */
    apiKey?: string | null;
  }; answer: Me };
  /** Changes the password of the caller and ends all its other logins. */
  "auth:changePassword": { params: {
    /** The current password. */
    currentPassword: string;
    /** The new password: 8 to 72 bytes, and not the username. */
    newPassword: string;
  }; answer: Tokens };
  /** Creates an API key. The key is returned only once. */
  "auth:createKey": { params: {
    /** A name that says what the key is for. */
    name: string;
    /** The scopes of the key: permissions such as "kv:get" or "kv:*"; "*" stands for all permissions of the caller. */
    scopes: string[];
    /** How long the key is valid, in milliseconds. Without it, the key is valid until it is revoked. */
    ttlMs?: number | null;
  }; answer: NewApiKey };
  /** Explains why a user may or may not call a method. */
  "auth:explain": { params: {
    /** The name of the method. */
    method: string;
    /** The user, by id or name; the caller by default. Other users need the permission admin:users. */
    user?: string | null;
  }; answer: Explanation };
  /** Lists the API keys of the caller. */
  "auth:keys": { params: {} | null; answer: ApiKeys };
  /** Logs in and returns tokens. Over a WebSocket, the session then belongs to the account. */
  "auth:login": { params: {
    /** The password: 8 to 72 bytes. */
    password: string;
    /** The username: 3 to 64 letters, digits, ".", "_" and "-". Case-insensitive. */
    username: string;
  }; answer: Tokens };
  /** Logs out: ends the current login. */
  "auth:logout": { params: {} | null; answer: Done };
  /** Ends all logins of the caller. */
  "auth:logoutAll": { params: {} | null; answer: Done };
  /** Returns the account of the caller, with its roles and permissions. */
  "auth:me": { params: {} | null; answer: Me };
  /** Exchanges a refresh token for new tokens. Each refresh token can be used once. */
  "auth:refresh": { params: {
    /** A random secret, new for each refresh token. With it, a refresh whose answer was lost can be repeated at any time and from any network. */
    idempotencyKey?: string | null;
    /** The refresh token of the last login or refresh. */
    refreshToken: string;
  }; answer: Tokens };
  /** Creates an account. */
  "auth:register": { params: {
    /** The password: 8 to 72 bytes. */
    password: string;
    /** The username: 3 to 64 letters, digits, ".", "_" and "-". Case-insensitive. */
    username: string;
  }; answer: Registered };
  /** Ends the login of a token, whoever the caller is. Succeeds if it has ended before. */
  "auth:revoke": { params: {
    /** Any refresh token of the login, or an access token that has not expired. */
    token: string;
  }; answer: Done };
  /** Revokes an API key of the caller. */
  "auth:revokeKey": { params: {
    /** The id of the key, or "*" for all keys. */
    id: string;
  }; answer: Revoked };
  /** Creates the first administrator, with the code that the server prints when it starts without one. */
  "auth:setup": { params: {
    /** The code that the server has printed. It works once. */
    code: string;
    /** The password: 8 to 72 bytes. */
    password: string;
    /** The username: 3 to 64 letters, digits, ".", "_" and "-". */
    username: string;
  }; answer: Done };
  /** Makes a backup now, besides those on schedule. */
  "backups:create": { params: {} | null; answer: BackupMade };
  /** Lists the backups in the place of backup.to, newest first, in pages. */
  "backups:list": { params: {
    /** The maximum number of items: 100 by default, at most 1000. */
    limit?: number | null;
    /** How many items to skip. */
    offset?: number;
    /** Only the items whose name contains this text. */
    search?: string;
  } | null; answer: BackupList };
  /** Verifies every byte of a backup. */
  "backups:verify": { params: {
    /** The name of the backup, as `backups:list` returns it. */
    name: string;
  }; answer: BackupVerified };
  /** Adds a running, empty node as a learner. It becomes a voter once it has the data. */
  "cluster:addNode": { params: {
    /** Its address and port for other nodes. */
    address: string;
    /** Its name, if it must be that one. */
    node?: string | null;
  }; answer: NodeAdded };
  /** Returns the round-trip latency from a node to the others. */
  "cluster:latency": { params: {
    /** The most events to list. */
    events?: number | null;
    /** The name of the node; the leader if absent. */
    node?: string | null;
    /** The most runs of the process to list. */
    sessions?: number | null;
  } | null; answer: LatencyReport };
  /** Lets a learner vote. */
  "cluster:promoteNode": { params: {
    /** Its name or id. */
    node: string;
  }; answer: NodePromoted };
  /** Removes a node. Stop it first, unless there are only two. */
  "cluster:removeNode": { params: {
    /** Its name or id. */
    node: string;
  }; answer: NodeRemoved };
  /** Resets statistics of a node. */
  "cluster:reset": { params: {
    /** The name of the node; the leader if absent. */
    node?: string | null;
    /** The statistics to reset: "latency", "uptime" or "snapshots". */
    statistics: string;
  }; answer: StatisticsReset };
  /** Takes a snapshot on a node, which shortens its log. */
  "cluster:snapshot": { params: {
    /** The name of the node: for a transfer, the node with the most entries if absent; otherwise the leader. */
    node?: string | null;
  } | null; answer: SnapshotTaken };
  /** Returns the snapshots of a node. */
  "cluster:snapshots": { params: {
    /** The most events to list. */
    events?: number | null;
    /** The name of the node; the leader if absent. */
    node?: string | null;
    /** The most runs of the process to list. */
    sessions?: number | null;
  } | null; answer: SnapshotReport };
  /** Returns the nodes of the cluster, the leader, and the replication progress of each node. */
  "cluster:status": { params: {
    /** The most events to list. */
    events?: number | null;
    /** The name of the node; the leader if absent. */
    node?: string | null;
    /** The most runs of the process to list. */
    sessions?: number | null;
  } | null; answer: ClusterStatus };
  /** Begins to transfer leadership, and returns the node that takes over. All clients move there. */
  "cluster:transfer": { params: {
    /** The name of the node: for a transfer, the node with the most entries if absent; otherwise the leader. */
    node?: string | null;
  } | null; answer: LeaderTransferred };
  /** Returns the uptime of a node and its time in each role. */
  "cluster:uptime": { params: {
    /** The most events to list. */
    events?: number | null;
    /** The name of the node; the leader if absent. */
    node?: string | null;
    /** The most runs of the process to list. */
    sessions?: number | null;
  } | null; answer: UptimeReport };
  /** Changes the configuration while the server runs: completely, or not at all if an option needs a restart. After a restart, the file and the environment count again. */
  "config:apply": { params: {
    /** A whole configuration file (TOML), instead of that of the server. */
    file?: string | null;
    /** Single options, by key such as "telemetry.log_level". */
    values?: Record<string, unknown> | null;
  } | null; answer: ConfigApplied };
  /** Returns what differs between the live options of two versions. */
  "config:compare": { params: {
    /** The number of a version. */
    from: number;
    /** The number of another one; by default the newest. */
    to?: number | null;
  }; answer: ConfigDiff };
  /** Returns what a new configuration would change, and which options need a restart. */
  "config:diff": { params: {
    /** A whole configuration file (TOML), instead of that of the server. */
    file?: string | null;
    /** Single options, by key such as "telemetry.log_level". */
    values?: Record<string, unknown> | null;
  } | null; answer: ConfigDiff };
  /** Returns the configuration of the server, without secrets. */
  "config:get": { params: {} | null; answer: ConfigSections };
  /** Lists the versions of the running configuration, newest first. */
  "config:history": { params: {} | null; answer: ConfigHistory };
  /** Describes all options of the server: what each is for, its value, and whether it may change now. */
  "config:options": { params: {} | null; answer: ConfigOptions };
  /** Deletes old versions of the configuration. The running one stays. */
  "config:purge": { params: {
    /** How many versions stay: the newest ones, at least one. */
    keep: number;
  }; answer: ConfigPurged };
  /** Returns to the live options of an earlier version. */
  "config:rollback": { params: {
    /** The number of the version. */
    version: number;
  }; answer: ConfigApplied };
  /** Calls a method of the client and returns its result. */
  "demo:callme": { params: {
    /** The method of the client to call. */
    method: string;
    /** The payload of the call. */
    payload?: unknown;
  }; answer: any };
  /** Returns the payload unchanged. */
  "demo:echo": { params: unknown; answer: any };
  /** Fails with the given code, message and details. */
  "demo:fail": { params: {
    /** The error code; `APP_DEMO` by default. */
    code?: string | null;
    /** The error details. */
    details?: unknown;
    /** The error message. */
    message?: string | null;
  } | null; answer: any };
  /** Returns at once and sends a notification after a delay. */
  "demo:later": { params: {
    /** The data of the notification. */
    data?: unknown;
    /** The delay in milliseconds, at most 60000. */
    delayMs: number;
    /** The topic of the notification. */
    topic: string;
  }; answer: DemoScheduled };
  /** Reports progress from 0 to 100, then returns. */
  "demo:progress": { params: {
    /** The delay between two steps in milliseconds, at most 1000. */
    stepMs?: number | null;
    /** The number of steps from 0 to 100; 4 by default, at most 100. */
    steps?: number | null;
  } | null; answer: DemoSteps };
  /** Returns the notifications that the caller has sent on a topic. */
  "demo:received": { params: {
    /** The topic of the notifications. */
    topic: string;
  }; answer: any };
  /** Returns a value after a delay. */
  "demo:slow": { params: {
    /** The delay in milliseconds, at most 60000. */
    ms: number;
    /** The value to return. */
    value?: unknown;
  }; answer: any };
  /** Sends a notification to the caller, then returns. */
  "demo:topic": { params: {
    /** The data of the notification. */
    data?: unknown;
    /** The topic of the notification. */
    topic: string;
  }; answer: DemoSent };
  /** Acknowledges a completed job. */
  "jobs:ack": { params: {
    /** Operations of `kv:commit` that are applied in the same commit, exactly once, however often the request is repeated. */
    effects?: ({
      /** The encoding of the value. */
      encoding?: "json" | "utf8" | "base64";
      /** Only if the key exists. */
      ifExists?: boolean;
      /** Only if the key has this version; 0 if it must not exist (compare-and-swap). */
      ifVersion?: number | null;
      /** Whether to keep the current expiry time of the key. */
      keepTtl?: boolean;
      /** The key. */
      key: string;
      op: "set";
      /** The time to live in milliseconds; without it, the key never expires. */
      ttlMs?: number | null;
      /** The universe to change; by default, or with "main", the application's own keys. */
      universe?: string | null;
      /** The value: any JSON value, or a string if `encoding` is set. */
      value: unknown;
    } | {
      /** Only if the key has this version (compare-and-swap). */
      ifVersion?: number | null;
      /** The key. */
      key: string;
      op: "delete";
      /** The universe to change; by default, or with "main", the application's own keys. */
      universe?: string | null;
    } | {
      /** The number to add, 1 by default. */
      by?: number | null;
      /** The key. */
      key: string;
      op: "increment";
      /** The universe to change; by default, or with "main", the application's own keys. */
      universe?: string | null;
    } | {
      /** The key. */
      key: string;
      op: "expire";
      /** The new time to live in milliseconds; without it, the key never expires. */
      ttlMs?: number | null;
    } | {
      /** The key whose watches are notified. */
      key: string;
      op: "emit";
      /** The data of the notification. */
      value: unknown;
    } | {
      /** The data: any JSON value. */
      data: unknown;
      /** false: the publisher itself does not get it. */
      echo?: boolean;
      /** false: only for those who are subscribed now. It is not kept, and not sent again after a lost connection. */
      history?: boolean;
      op: "publish";
      /** Tags that subscribers can filter by. */
      tags?: Record<string, string>;
      /** The topic. */
      topic: string;
    } | {
      /** The upper limit of the wait between attempts, in milliseconds. */
      backoffMaxMs?: number | null;
      /** The longest wait after the first failed attempt, in milliseconds; it doubles with each further attempt. */
      backoffMs?: number | null;
      /** The deduplication id: for a while, jobs with the same one are one job. */
      dedupId?: string | null;
      /** How long the deduplication id is remembered, in milliseconds. */
      dedupLifetimeMs?: number | null;
      /** Whether a duplicate is rejected. By default the existing job is returned. */
      dedupReject?: boolean;
      /** Whether the deduplication id can be used again as soon as the job has finished. */
      dedupRelease?: boolean;
      /** A delay before the job may start, in milliseconds. */
      delayMs?: number | null;
      /** The highest number of attempts. */
      maxAttempts?: number | null;
      op: "enqueue";
      /** The payload: any JSON. */
      payload?: unknown;
      /** The priority, from -100 to 100; higher ones come first. The default is 0. */
      priority?: number;
      /** Seconds that the job is kept after it has finished. */
      retention?: number | null;
      /** The earliest time at which the job may start, in milliseconds since the Unix epoch. */
      runAt?: number | null;
      /** Seconds that one attempt may take, however often its lease is renewed. */
      timeout?: number | null;
      /** The type, which selects the handler. */
      type: string;
      /** The visibility timeout: seconds that a lease lasts, unless its worker renews it. */
      visibilityTimeout?: number | null;
    })[];
    /** The id of the job. */
    id: string;
    /** The token that proves the lease. */
    leaseToken: string;
    /** The result of the job: any JSON. */
    result?: unknown;
  }; answer: JobSettled };
  /** Acknowledges several completed jobs, each independent of the others. Returns a result for each. */
  "jobs:ackEach": { params: {
    /** The completed jobs, at most 1000. */
    acks: ({
      /** Operations of `kv:commit` that are applied in the same commit, exactly once, however often the request is repeated. */
      effects?: ({
        /** The encoding of the value. */
        encoding?: "json" | "utf8" | "base64";
        /** Only if the key exists. */
        ifExists?: boolean;
        /** Only if the key has this version; 0 if it must not exist (compare-and-swap). */
        ifVersion?: number | null;
        /** Whether to keep the current expiry time of the key. */
        keepTtl?: boolean;
        /** The key. */
        key: string;
        op: "set";
        /** The time to live in milliseconds; without it, the key never expires. */
        ttlMs?: number | null;
        /** The universe to change; by default, or with "main", the application's own keys. */
        universe?: string | null;
        /** The value: any JSON value, or a string if `encoding` is set. */
        value: unknown;
      } | {
        /** Only if the key has this version (compare-and-swap). */
        ifVersion?: number | null;
        /** The key. */
        key: string;
        op: "delete";
        /** The universe to change; by default, or with "main", the application's own keys. */
        universe?: string | null;
      } | {
        /** The number to add, 1 by default. */
        by?: number | null;
        /** The key. */
        key: string;
        op: "increment";
        /** The universe to change; by default, or with "main", the application's own keys. */
        universe?: string | null;
      } | {
        /** The key. */
        key: string;
        op: "expire";
        /** The new time to live in milliseconds; without it, the key never expires. */
        ttlMs?: number | null;
      } | {
        /** The key whose watches are notified. */
        key: string;
        op: "emit";
        /** The data of the notification. */
        value: unknown;
      } | {
        /** The data: any JSON value. */
        data: unknown;
        /** false: the publisher itself does not get it. */
        echo?: boolean;
        /** false: only for those who are subscribed now. It is not kept, and not sent again after a lost connection. */
        history?: boolean;
        op: "publish";
        /** Tags that subscribers can filter by. */
        tags?: Record<string, string>;
        /** The topic. */
        topic: string;
      } | {
        /** The upper limit of the wait between attempts, in milliseconds. */
        backoffMaxMs?: number | null;
        /** The longest wait after the first failed attempt, in milliseconds; it doubles with each further attempt. */
        backoffMs?: number | null;
        /** The deduplication id: for a while, jobs with the same one are one job. */
        dedupId?: string | null;
        /** How long the deduplication id is remembered, in milliseconds. */
        dedupLifetimeMs?: number | null;
        /** Whether a duplicate is rejected. By default the existing job is returned. */
        dedupReject?: boolean;
        /** Whether the deduplication id can be used again as soon as the job has finished. */
        dedupRelease?: boolean;
        /** A delay before the job may start, in milliseconds. */
        delayMs?: number | null;
        /** The highest number of attempts. */
        maxAttempts?: number | null;
        op: "enqueue";
        /** The payload: any JSON. */
        payload?: unknown;
        /** The priority, from -100 to 100; higher ones come first. The default is 0. */
        priority?: number;
        /** Seconds that the job is kept after it has finished. */
        retention?: number | null;
        /** The earliest time at which the job may start, in milliseconds since the Unix epoch. */
        runAt?: number | null;
        /** Seconds that one attempt may take, however often its lease is renewed. */
        timeout?: number | null;
        /** The type, which selects the handler. */
        type: string;
        /** The visibility timeout: seconds that a lease lasts, unless its worker renews it. */
        visibilityTimeout?: number | null;
      })[];
      /** The id of the job. */
      id: string;
      /** The token that proves the lease. */
      leaseToken: string;
      /** The result of the job: any JSON. */
      result?: unknown;
    })[];
  }; answer: JobsSettled };
  /** Cancels a job that has not finished. */
  "jobs:cancel": { params: {
    /** The id of the job. */
    id: string;
    /** The reason, for people. */
    reason?: string | null;
  }; answer: JobStatus };
  /** Enqueues a background job, which survives a restart of the server. */
  "jobs:enqueue": { params: {
    /** The upper limit of the wait between attempts, in milliseconds. */
    backoffMaxMs?: number | null;
    /** The longest wait after the first failed attempt, in milliseconds; it doubles with each further attempt. */
    backoffMs?: number | null;
    /** The deduplication id: for a while, jobs with the same one are one job. */
    dedupId?: string | null;
    /** How long the deduplication id is remembered, in milliseconds. */
    dedupLifetimeMs?: number | null;
    /** Whether a duplicate is rejected. By default the existing job is returned. */
    dedupReject?: boolean;
    /** Whether the deduplication id can be used again as soon as the job has finished. */
    dedupRelease?: boolean;
    /** A delay before the job may start, in milliseconds. */
    delayMs?: number | null;
    /** The highest number of attempts. */
    maxAttempts?: number | null;
    /** The payload: any JSON. */
    payload?: unknown;
    /** The priority, from -100 to 100; higher ones come first. The default is 0. */
    priority?: number;
    /** Seconds that the job is kept after it has finished. */
    retention?: number | null;
    /** The earliest time at which the job may start, in milliseconds since the Unix epoch. */
    runAt?: number | null;
    /** Seconds that one attempt may take, however often its lease is renewed. */
    timeout?: number | null;
    /** The type, which selects the handler. */
    type: string;
    /** The visibility timeout: seconds that a lease lasts, unless its worker renews it. */
    visibilityTimeout?: number | null;
  }; answer: JobEnqueued };
  /** Enqueues several jobs, each independent of the others. Returns a result for each. */
  "jobs:enqueueEach": { params: {
    /** The jobs in order, at most 1000. */
    jobs: ({
      /** The upper limit of the wait between attempts, in milliseconds. */
      backoffMaxMs?: number | null;
      /** The longest wait after the first failed attempt, in milliseconds; it doubles with each further attempt. */
      backoffMs?: number | null;
      /** The deduplication id: for a while, jobs with the same one are one job. */
      dedupId?: string | null;
      /** How long the deduplication id is remembered, in milliseconds. */
      dedupLifetimeMs?: number | null;
      /** Whether a duplicate is rejected. By default the existing job is returned. */
      dedupReject?: boolean;
      /** Whether the deduplication id can be used again as soon as the job has finished. */
      dedupRelease?: boolean;
      /** A delay before the job may start, in milliseconds. */
      delayMs?: number | null;
      /** The highest number of attempts. */
      maxAttempts?: number | null;
      /** The payload: any JSON. */
      payload?: unknown;
      /** The priority, from -100 to 100; higher ones come first. The default is 0. */
      priority?: number;
      /** Seconds that the job is kept after it has finished. */
      retention?: number | null;
      /** The earliest time at which the job may start, in milliseconds since the Unix epoch. */
      runAt?: number | null;
      /** Seconds that one attempt may take, however often its lease is renewed. */
      timeout?: number | null;
      /** The type, which selects the handler. */
      type: string;
      /** The visibility timeout: seconds that a lease lasts, unless its worker renews it. */
      visibilityTimeout?: number | null;
    })[];
  }; answer: JobsEnqueued };
  /** Renews a lease. */
  "jobs:extend": { params: {
    /** The id of the job. */
    id: string;
    /** The token that proves the lease. */
    leaseToken: string;
    /** The lease ends this many seconds from now, at most a day; by default after the visibility timeout. */
    seconds?: number | null;
  }; answer: JobLeaseUntil };
  /** Returns a job with its progress. */
  "jobs:get": { params: {
    /** The id of the job. */
    id: string;
  }; answer: Job };
  /** Leases jobs, and waits for the first one (long polling). */
  "jobs:lease": { params: {
    /** The highest number of jobs, at most 100; 1 by default. */
    max?: number | null;
    /** The types that it accepts; an empty list means all types. */
    types?: string[];
    /** How long to wait for the first job, in milliseconds. */
    waitMs?: number;
    /** The name of the worker. */
    worker: string;
  }; answer: JobLeases };
  /** Lists jobs, by status and type. */
  "jobs:list": { params: {
    /** The cursor of the previous page. */
    cursor?: string | null;
    /** The highest number of jobs to return, at most 500. */
    limit?: number | null;
    /** Only jobs with this text in their id, payload or error. */
    search?: string | null;
    /** Only jobs with this status. Without it all jobs are listed, sorted by age. */
    status?: "PENDING" | "IN_PROGRESS" | "DONE" | "FAILED" | "DLQ" | "CANCELLED" | null;
    /** Only jobs of this type. */
    type?: string | null;
  } | null; answer: JobList };
  /** Adds a line to the log of a job, which is kept as long as the job. */
  "jobs:log": { params: {
    /** The id of the job. */
    id: string;
    /** The token that proves the lease. */
    leaseToken: string;
    /** The line. Of a longer one, the first 1,024 bytes are kept. */
    text: string;
  }; answer: JobReportAccepted };
  /** Reports a failed attempt at a job. */
  "jobs:nack": { params: {
    /** Milliseconds to wait before the next attempt, instead of the backoff of the job. */
    delayMs?: number | null;
    /** The id of the job. */
    id: string;
    /** The token that proves the lease. */
    leaseToken: string;
    /** Whether a retry is ruled out. */
    permanent?: boolean;
    /** The reason, for people. */
    reason?: string | null;
  }; answer: JobSettled };
  /** Pauses a job type: its jobs wait, and those that run go on. */
  "jobs:pause": { params: {
    /** Whether it is paused; false resumes it. */
    paused?: boolean;
    /** The type of the jobs. */
    type: string;
  }; answer: JobTypePaused };
  /** Reports the progress of a job. */
  "jobs:progress": { params: {
    /** More data for programs: any JSON. */
    data?: unknown;
    /** The id of the job. */
    id: string;
    /** The token that proves the lease. */
    leaseToken: string;
    /** A text for people. */
    message?: string | null;
    /** The progress in percent, from 0 to 100. */
    progress: number;
  }; answer: JobReportAccepted };
  /** Deletes all jobs of the dead-letter queue, or with another final status. */
  "jobs:purge": { params: {
    /** Only jobs that finished before this time, in milliseconds since the Unix epoch. */
    before?: number | null;
    /** The highest number of jobs; all by default. */
    limit?: number | null;
    /** The status of the jobs; DLQ by default. */
    status?: "PENDING" | "IN_PROGRESS" | "DONE" | "FAILED" | "DLQ" | "CANCELLED" | null;
    /** Only jobs of this type. */
    type?: string | null;
  }; answer: JobsPurged };
  /** Releases a job unprocessed, for another worker. */
  "jobs:release": { params: {
    /** The id of the job. */
    id: string;
    /** The token that proves the lease. */
    leaseToken: string;
  }; answer: JobSettled };
  /** Retries all jobs of the dead-letter queue, or with another final status. */
  "jobs:replay": { params: {
    /** Only jobs that finished before this time, in milliseconds since the Unix epoch. */
    before?: number | null;
    /** The highest number of jobs; all by default. */
    limit?: number | null;
    /** The status of the jobs; DLQ by default. */
    status?: "PENDING" | "IN_PROGRESS" | "DONE" | "FAILED" | "DLQ" | "CANCELLED" | null;
    /** Only jobs of this type. */
    type?: string | null;
  }; answer: JobsReplayed };
  /** Stops leasing to a worker. Its remaining leases are released, unless it is to finish them. */
  "jobs:rest": { params: {
    /** Whether it finishes the jobs that it holds. By default they are released, and retried elsewhere. */
    finish?: boolean;
    /** The name of the worker. That of a newer session cannot be stopped. */
    worker: string;
  }; answer: JobsRunning };
  /** Retries a failed or cancelled job. */
  "jobs:retry": { params: {
    /** The id of the job. */
    id: string;
  }; answer: JobStatus };
  /** Creates a schedule, or replaces the one with the same name. */
  "jobs:schedule": { params: {
    /** The cron expression: minute, hour, day of the month, month, day of the week. */
    cron: string;
    /** The highest number of attempts of its jobs. */
    maxAttempts?: number | null;
    /** What happens to runs that were missed while the server was down. */
    missed?: "once" | "skip" | "all";
    /** The name of the schedule. */
    name: string;
    /** Whether the schedule is paused. */
    paused?: boolean;
    /** The payload of its jobs: any JSON. */
    payload?: unknown;
    /** The priority of its jobs, from -100 to 100. */
    priority?: number;
    /** The time zone, such as "Europe/Berlin"; UTC by default. */
    timezone?: string | null;
    /** The type of its jobs. */
    type: string;
  }; answer: JobSchedule };
  /** Lists schedules by name. */
  "jobs:schedules": { params: {
    /** The cursor of the previous page. */
    cursor?: string | null;
    /** The maximum number of schedules to return, at most 500. */
    limit?: number | null;
    /** Only the one with this name. */
    name?: string | null;
  } | null; answer: JobSchedules };
  /** Counts the jobs by state and type, and lists the registered workers. */
  "jobs:stats": { params: {} | null; answer: JobStats };
  /** Deletes a schedule. */
  "jobs:unschedule": { params: {
    /** The name of the schedule. */
    name: string;
  }; answer: JobScheduleRemoved };
  /** Registers a worker: leases are pushed as notifications jobs:lease or jobs:leases, up to its concurrency. */
  "jobs:work": { params: {
    /** How many jobs it runs at the same time, at most 1000. */
    concurrency: number;
    /** Leases that it still holds from before. */
    held?: ({
      /** The id of the job. */
      id: string;
      /** The token that proves the lease. */
      leaseToken: string;
    })[];
    /** Whether the worker registers again if it loses its connection. Then its leases wait 15 seconds for it, also without a session token, and a late registration from an older session is refused. */
    reconnects?: boolean;
    /** Whether the worker has run since its last registration, and `held` has every lease that it has not ended. Then the others never reached it, and do not count as attempts. It does not take the name from a connected worker of a newer session. */
    resumed?: boolean;
    /** Whether several leases may come in one message, as `jobs:leases`. */
    together?: boolean;
    /** The types that it accepts; an empty list means all types. */
    types?: string[];
    /** The name of the worker. A later worker of the same caller with this name takes over its leases. */
    worker: string;
  }; answer: JobWorker };
  /** Changes several keys atomically, if all given conditions hold. */
  "kv:commit": { params: {
    /** Conditions that must all hold (compare-and-swap); otherwise nothing is changed. */
    checks?: ({
      /** The key. */
      key: string;
      /** The version that the key must have; 0 if it must not exist. */
      version: number;
    })[];
    /** The operations, executed in order. */
    operations: ({
      /** The encoding of the value. */
      encoding?: "json" | "utf8" | "base64";
      /** Only if the key exists. */
      ifExists?: boolean;
      /** Only if the key has this version; 0 if it must not exist (compare-and-swap). */
      ifVersion?: number | null;
      /** Whether to keep the current expiry time of the key. */
      keepTtl?: boolean;
      /** The key. */
      key: string;
      op: "set";
      /** The time to live in milliseconds; without it, the key never expires. */
      ttlMs?: number | null;
      /** The universe to change; by default, or with "main", the application's own keys. */
      universe?: string | null;
      /** The value: any JSON value, or a string if `encoding` is set. */
      value: unknown;
    } | {
      /** Only if the key has this version (compare-and-swap). */
      ifVersion?: number | null;
      /** The key. */
      key: string;
      op: "delete";
      /** The universe to change; by default, or with "main", the application's own keys. */
      universe?: string | null;
    } | {
      /** The number to add, 1 by default. */
      by?: number | null;
      /** The key. */
      key: string;
      op: "increment";
      /** The universe to change; by default, or with "main", the application's own keys. */
      universe?: string | null;
    } | {
      /** The key. */
      key: string;
      op: "expire";
      /** The new time to live in milliseconds; without it, the key never expires. */
      ttlMs?: number | null;
    } | {
      /** The key whose watches are notified. */
      key: string;
      op: "emit";
      /** The data of the notification. */
      value: unknown;
    } | {
      /** The data: any JSON value. */
      data: unknown;
      /** false: the publisher itself does not get it. */
      echo?: boolean;
      /** false: only for those who are subscribed now. It is not kept, and not sent again after a lost connection. */
      history?: boolean;
      op: "publish";
      /** Tags that subscribers can filter by. */
      tags?: Record<string, string>;
      /** The topic. */
      topic: string;
    } | {
      /** The upper limit of the wait between attempts, in milliseconds. */
      backoffMaxMs?: number | null;
      /** The longest wait after the first failed attempt, in milliseconds; it doubles with each further attempt. */
      backoffMs?: number | null;
      /** The deduplication id: for a while, jobs with the same one are one job. */
      dedupId?: string | null;
      /** How long the deduplication id is remembered, in milliseconds. */
      dedupLifetimeMs?: number | null;
      /** Whether a duplicate is rejected. By default the existing job is returned. */
      dedupReject?: boolean;
      /** Whether the deduplication id can be used again as soon as the job has finished. */
      dedupRelease?: boolean;
      /** A delay before the job may start, in milliseconds. */
      delayMs?: number | null;
      /** The highest number of attempts. */
      maxAttempts?: number | null;
      op: "enqueue";
      /** The payload: any JSON. */
      payload?: unknown;
      /** The priority, from -100 to 100; higher ones come first. The default is 0. */
      priority?: number;
      /** Seconds that the job is kept after it has finished. */
      retention?: number | null;
      /** The earliest time at which the job may start, in milliseconds since the Unix epoch. */
      runAt?: number | null;
      /** Seconds that one attempt may take, however often its lease is renewed. */
      timeout?: number | null;
      /** The type, which selects the handler. */
      type: string;
      /** The visibility timeout: seconds that a lease lasts, unless its worker renews it. */
      visibilityTimeout?: number | null;
    })[];
    /** The universe to change; by default, or with "main", the application's own keys. */
    universe?: string | null;
  }; answer: KvCommit };
  /** Deletes a key. */
  "kv:delete": { params: {
    /** Only if the key has this version (compare-and-swap). */
    ifVersion?: number | null;
    /** The key. */
    key: string;
    /** The universe to change; by default, or with "main", the application's own keys. */
    universe?: string | null;
  }; answer: KvDeleted };
  /** Lists what follows a prefix in the names of keys, up to the next colon: folders and keys. */
  "kv:folders": { params: {
    /** The cursor from the previous page. */
    cursor?: string | null;
    /** The maximum number of entries to return, at most 1000. */
    limit?: number | null;
    /** The folder to look into, such as "user:"; by default all keys. */
    prefix?: string;
    /** The universe to read; by default, or with "main", the application's own keys. */
    universe?: string | null;
  }; answer: KvFolders };
  /** Returns the value of a key. */
  "kv:get": { params: {
    /** The key. */
    key: string;
    /** The universe to read; by default, or with "main", the application's own keys. */
    universe?: string | null;
  }; answer: KvEntry | null };
  /** Adds to an integer value. */
  "kv:increment": { params: {
    /** The number to add, 1 by default. */
    by?: number | null;
    /** The key. */
    key: string;
    /** The universe to change; by default, or with "main", the application's own keys. */
    universe?: string | null;
  }; answer: KvSum };
  /** Lists the keys with a prefix, in order. */
  "kv:scan": { params: {
    /** The cursor from the previous page. */
    cursor?: string | null;
    /** Whether to omit the values. */
    keysOnly?: boolean;
    /** The maximum number of entries to return, at most 1000. */
    limit?: number | null;
    /** Only keys that begin with this prefix. */
    prefix?: string;
    /** The universe to read; by default, or with "main", the application's own keys. */
    universe?: string | null;
  }; answer: KvPage };
  /** Sets the value of a key. */
  "kv:set": { params: {
    /** The encoding of the value. */
    encoding?: "json" | "utf8" | "base64";
    /** Only if the key exists. */
    ifExists?: boolean;
    /** Only if the key has this version; 0 if it must not exist (compare-and-swap). */
    ifVersion?: number | null;
    /** Whether to keep the current expiry time of the key. */
    keepTtl?: boolean;
    /** The key. */
    key: string;
    /** The time to live in milliseconds; without it, the key never expires. */
    ttlMs?: number | null;
    /** The universe to change; by default, or with "main", the application's own keys. */
    universe?: string | null;
    /** The value: any JSON value, or a string if `encoding` is set. */
    value: unknown;
  }; answer: KvWritten };
  /** Returns the time to live of a key. */
  "kv:ttl": { params: {
    /** The key. */
    key: string;
    /** The universe to read; by default, or with "main", the application's own keys. */
    universe?: string | null;
  }; answer: KvTtl };
  /** Ends a watch. */
  "kv:unwatch": { params: {
    /** The number of the watch, as `kv:watch` returned it. */
    watch: number;
  }; answer: Ended };
  /** Notifies the session of every change below a prefix, without gaps. */
  "kv:watch": { params: {
    /** Resumes after this position of an earlier watch, instead of returning the current entries. */
    from?: string | null;
    /** Only this key. Cannot be combined with `prefix`. */
    key?: string | null;
    /** The maximum number of current entries to return, at most 1000. */
    limit?: number | null;
    /** Only keys that begin with this prefix. */
    prefix?: string;
  }; answer: KvWatch };
  /** Returns the token bucket of a client for a rate limit policy. */
  "limits:get": { params: {
    /** The client that the bucket belongs to: "user:ID", "user:ID@ADDRESS", "name:NAME", "address:ADDRESS" or "all". */
    client: string;
    /** The name of the rate limit policy. */
    policy: string;
  }; answer: BucketState };
  /** Refills the token bucket of a client for a rate limit policy. */
  "limits:reset": { params: {
    /** The client that the bucket belongs to: "user:ID", "user:ID@ADDRESS", "name:NAME", "address:ADDRESS" or "all". */
    client: string;
    /** The name of the rate limit policy. */
    policy: string;
  }; answer: LimitReset };
  /** Returns the latest lines of the log of this process. */
  "logs:list": { params: {
    /** Only lines after the one with this number. */
    after?: number;
    /** Only lines that contain this text. */
    contains?: string;
    /** The maximum number of lines, at most 1000; 200 if absent. The newest are returned. */
    limit?: number | null;
  } | null; answer: LogLines };
  /** Defines a custom metric. */
  "metrics:define": { params: {
    /** For a histogram, the upper bounds of its buckets in ascending order; by default from 0.005 to 10. */
    buckets?: number[];
    /** What it measures, with the unit. */
    help: string;
    /** The names of its labels. */
    labels?: string[];
    /** Its name, such as `shop_orders_total`: letters, digits and underscores. */
    name: string;
    /** What it does with a value. */
    type: "counter" | "gauge" | "histogram";
  }; answer: Done };
  /** Lists the custom metrics. */
  "metrics:definitions": { params: {} | null; answer: MetricDefinitions };
  /** Returns the activity of the last minutes, hour or day, for charts. */
  "metrics:history": { params: {
    /** How far back. */
    period?: "5m" | "1h" | "24h";
  } | null; answer: ActivityHistory };
  /** Records a value of a custom metric: adds to a counter, sets a gauge, or observes a value of a histogram. */
  "metrics:record": { params: {
    /** The value of each of its labels. */
    labels?: Record<string, string>;
    /** The name of the metric. */
    name: string;
    /** What to add to a counter, to set a gauge to, or to observe in a histogram. */
    value?: number;
  }; answer: Done };
  /** Removes a custom metric. */
  "metrics:remove": { params: {
    /** The name of the metric. */
    name: string;
  }; answer: Done };
  /** Forgets the values of one custom metric, or of all. */
  "metrics:reset": { params: {
    /** The name of the metric; all custom ones if absent. */
    name?: string | null;
  } | null; answer: Done };
  /** Subscribes to the metrics of the server, which are published every second. */
  "metrics:subscribe": { params: Record<string, unknown> | null; answer: ServerMetrics };
  /** Ends the subscription to the metrics of the server. */
  "metrics:unsubscribe": { params: Record<string, unknown> | null; answer: Ended };
  /** Returns a plugin and whether it works. */
  "plugins:get": { params: {
    /** The name of the plugin. */
    name: string;
  }; answer: PluginStatus };
  /** Lists the plugins with their permissions, settings and state. */
  "plugins:list": { params: {} | null; answer: PluginList };
  /** Returns what a plugin has recorded, such as the last commands (audit). */
  "plugins:recorded": { params: {
    /** How many of the last entries to return, at most 1000; by default 100. */
    limit?: number | null;
    /** The name of the plugin. */
    name: string;
  }; answer: PluginEntries };
  /** Reads the directory of plugins again, without a restart. */
  "plugins:reload": { params: {} | null; answer: PluginList };
  /** Enables or disables a plugin, or changes its settings. Enabling grants its permissions. */
  "plugins:set": { params: {
    /** Whether it is enabled; by default as before. */
    enabled?: boolean | null;
    /** The name of the plugin. */
    name: string;
    /** Whether settings that are not given get their defaults again. */
    replaceSettings?: boolean;
    /** Settings that change. Null gives one its default again. */
    settings?: Record<string, unknown>;
  }; answer: PluginStatus };
  /** Changes several plugins as plugins:set does: all of them, or none if a change is invalid. */
  "plugins:setEach": { params: {
    /** The changes, at most 100. */
    changes: ({
      /** Whether it is enabled; by default as before. */
      enabled?: boolean | null;
      /** The name of the plugin. */
      name: string;
      /** Whether settings that are not given get their defaults again. */
      replaceSettings?: boolean;
      /** Settings that change. Null gives one its default again. */
      settings?: Record<string, unknown>;
    })[];
    /** Only checks them. */
    dryRun?: boolean;
  }; answer: PluginList };
  /** Lists the backends of the reverse proxy with their state, in pages. */
  "proxy:backends": { params: {
    /** The maximum number of items: 100 by default, at most 1000. */
    limit?: number | null;
    /** How many items to skip. */
    offset?: number;
    /** Only the items whose name contains this text. */
    search?: string;
  } | null; answer: BackendPage };
  /** Returns the configuration of the reverse proxy: its backends and routes. */
  "proxy:config": { params: {} | null; answer: ProxyConfig };
  /** Deletes a backend of the reverse proxy that no route uses. */
  "proxy:deleteBackend": { params: {
    /** Its id. */
    id: string;
  }; answer: Deleted };
  /** Deletes a route of the reverse proxy. */
  "proxy:deleteRoute": { params: {
    /** Its id. */
    id: string;
  }; answer: Deleted };
  /** Drains a backend of the reverse proxy: it finishes its requests and gets no new ones. */
  "proxy:drainBackend": { params: {
    /** Whether it is drained; false gives it requests again. */
    draining?: boolean;
    /** The id of the backend. */
    id: string;
  }; answer: BackendDraining };
  /** Returns the settings of a backend of the reverse proxy. */
  "proxy:getBackend": { params: {
    /** Its id. */
    id: string;
  }; answer: BackendRecord };
  /** Returns a route of the reverse proxy. */
  "proxy:getRoute": { params: {
    /** Its id. */
    id: string;
  }; answer: RouteRecord };
  /** Lists the routes of the reverse proxy in the order in which they are tried, in pages. */
  "proxy:routes": { params: {
    /** The maximum number of items: 100 by default, at most 1000. */
    limit?: number | null;
    /** How many items to skip. */
    offset?: number;
    /** Only the items whose name contains this text. */
    search?: string;
  } | null; answer: RoutePage };
  /** Creates a backend of the reverse proxy, or replaces it. */
  "proxy:setBackend": { params: {
    /** The backend. */
    backend: {
      /** Host and port, such as "127.0.0.1:3000" or "app.internal:80". A name is resolved again when its DNS record expires. */
      address: string;
      /** Whether it takes no new requests. Those that run are finished. */
      draining?: boolean;
      /** How its health is checked. */
      health?: {
        /** A text that the first 64 KiB of the body must contain; "" allows any. */
        body?: string;
        /** Failed checks in a row until it gets none. */
        down?: number;
        /** The Host header; "" is the address of the backend. */
        host?: string;
        /** Time between checks. While the state is changing, checks come every second. */
        interval?: string;
        /** The path to request by GET; "" only opens a connection. */
        path?: string;
        /** The statuses that count as healthy. */
        status?: number[];
        /** How long a check may take. */
        timeout?: string;
        /** Successful checks in a row until the backend gets requests again. */
        up?: number;
      };
      /** Whether requests are sent by HTTP/2, without TLS or over it. */
      http2?: boolean;
      /** TLS to the backend; without it, the connection is not encrypted. */
      tls?: {
        /** PEM file with the certificate authority to trust; "" trusts those of the system. */
        ca?: string;
        /** The name in its certificate; "" is the host of the address. */
        name?: string;
      } | null;
      /** Its share of requests relative to the others, from 1 to 1000. */
      weight?: number;
      /** Where it is. Backends in the zone of the proxy are preferred. */
      zone?: string;
    };
    /** Fails with `CONFLICT` if the backend exists. */
    create?: boolean;
    /** The backend as it was read. Fails with `CONFLICT` if it has changed (compare-and-swap). */
    expected?: {
      /** Host and port, such as "127.0.0.1:3000" or "app.internal:80". A name is resolved again when its DNS record expires. */
      address: string;
      /** Whether it takes no new requests. Those that run are finished. */
      draining?: boolean;
      /** How its health is checked. */
      health?: {
        /** A text that the first 64 KiB of the body must contain; "" allows any. */
        body?: string;
        /** Failed checks in a row until it gets none. */
        down?: number;
        /** The Host header; "" is the address of the backend. */
        host?: string;
        /** Time between checks. While the state is changing, checks come every second. */
        interval?: string;
        /** The path to request by GET; "" only opens a connection. */
        path?: string;
        /** The statuses that count as healthy. */
        status?: number[];
        /** How long a check may take. */
        timeout?: string;
        /** Successful checks in a row until the backend gets requests again. */
        up?: number;
      };
      /** Whether requests are sent by HTTP/2, without TLS or over it. */
      http2?: boolean;
      /** TLS to the backend; without it, the connection is not encrypted. */
      tls?: {
        /** PEM file with the certificate authority to trust; "" trusts those of the system. */
        ca?: string;
        /** The name in its certificate; "" is the host of the address. */
        name?: string;
      } | null;
      /** Its share of requests relative to the others, from 1 to 1000. */
      weight?: number;
      /** Where it is. Backends in the zone of the proxy are preferred. */
      zone?: string;
    } | null;
    /** Its id: letters, digits, "-", "_" and ".". */
    id: string;
  }; answer: BackendRecord };
  /** Replaces all backends and routes of the reverse proxy at once. */
  "proxy:setConfig": { params: {
    /** All backends and routes. */
    config: {
      /** The servers that answer requests. */
      backends?: Record<string, {
        /** Host and port, such as "127.0.0.1:3000" or "app.internal:80". A name is resolved again when its DNS record expires. */
        address: string;
        /** Whether it takes no new requests. Those that run are finished. */
        draining?: boolean;
        /** How its health is checked. */
        health?: {
          /** A text that the first 64 KiB of the body must contain; "" allows any. */
          body?: string;
          /** Failed checks in a row until it gets none. */
          down?: number;
          /** The Host header; "" is the address of the backend. */
          host?: string;
          /** Time between checks. While the state is changing, checks come every second. */
          interval?: string;
          /** The path to request by GET; "" only opens a connection. */
          path?: string;
          /** The statuses that count as healthy. */
          status?: number[];
          /** How long a check may take. */
          timeout?: string;
          /** Successful checks in a row until the backend gets requests again. */
          up?: number;
        };
        /** Whether requests are sent by HTTP/2, without TLS or over it. */
        http2?: boolean;
        /** TLS to the backend; without it, the connection is not encrypted. */
        tls?: {
          /** PEM file with the certificate authority to trust; "" trusts those of the system. */
          ca?: string;
          /** The name in its certificate; "" is the host of the address. */
          name?: string;
        } | null;
        /** Its share of requests relative to the others, from 1 to 1000. */
        weight?: number;
        /** Where it is. Backends in the zone of the proxy are preferred. */
        zone?: string;
      }>;
      /** Which requests go where. */
      routes?: Record<string, {
        /** How a backend is chosen. */
        algorithm?: "round-robin" | "weighted" | "least-conn" | "power-of-two" | "peak-ewma" | "consistent-hash";
        /** Address blocks that are allowed; an empty list allows all. */
        allow?: string[];
        /** The ids of the backends. */
        backend_pool?: string[];
        /** The largest request body; without it, `proxy.body_bytes_max`. */
        body_bytes_max?: string | null;
        /** Whether text responses are compressed with gzip if the backend has not done it. */
        compress?: boolean;
        /** Address blocks that are denied, also if they are allowed. */
        deny?: string[];
        /** What "consistent-hash" goes by: "address", "path", "header:NAME" or "cookie:NAME". */
        hash_by?: string;
        /** Headers that the request must have, with their values. */
        headers?: Record<string, string>;
        /** The host: exact, `*.example.com` for all names below it, or "" for any. */
        host_match?: string;
        /** Methods such as "GET"; an empty list allows any. */
        methods?: string[];
        /** The path: exact, `/api/*` for /api and everything below it, or "" for any. */
        path_match?: string;
        /** Routes with a higher priority are tried first. */
        priority?: number;
        /** Rate limit for each client. */
        rate_limit?: {
          /** What identifies a client: "address" or "header:NAME". */
          by?: string;
          /** Requests in each window. As many may come at once. */
          requests: number;
          /** The window. */
          window?: string;
        } | null;
        /** Whether requests without TLS are redirected to https. */
        redirect_to_https?: boolean;
        /** What replaces the matched prefix of the path, such as "/" or "/v2"; without it, the path stays. */
        replace_prefix?: string | null;
        /** Changes to the headers of requests. */
        request_headers?: {
          /** Headers that are removed. */
          remove?: string[];
          /** Headers and their values. They replace those with the same name. */
          set?: Record<string, string>;
        };
        /** Changes to the headers of responses. */
        response_headers?: {
          /** Headers that are removed. */
          remove?: string[];
          /** Headers and their values. They replace those with the same name. */
          set?: Record<string, string>;
        };
        /** How long a backend may take until its response begins; without it, `proxy.response_timeout`. */
        response_timeout?: string | null;
        /** Session affinity: the name of a cookie that keeps a client on its backend; "" is none. */
        sticky_cookie?: string;
        /** How long a request may take in all; 0s is no limit. */
        timeout?: string;
      }>;
    };
  }; answer: ProxyConfig };
  /** Creates a route of the reverse proxy, or replaces it. */
  "proxy:setRoute": { params: {
    /** Fails with `CONFLICT` if the route exists. */
    create?: boolean;
    /** The route as it was read. Fails with `CONFLICT` if it has changed (compare-and-swap). */
    expected?: {
      /** How a backend is chosen. */
      algorithm?: "round-robin" | "weighted" | "least-conn" | "power-of-two" | "peak-ewma" | "consistent-hash";
      /** Address blocks that are allowed; an empty list allows all. */
      allow?: string[];
      /** The ids of the backends. */
      backend_pool?: string[];
      /** The largest request body; without it, `proxy.body_bytes_max`. */
      body_bytes_max?: string | null;
      /** Whether text responses are compressed with gzip if the backend has not done it. */
      compress?: boolean;
      /** Address blocks that are denied, also if they are allowed. */
      deny?: string[];
      /** What "consistent-hash" goes by: "address", "path", "header:NAME" or "cookie:NAME". */
      hash_by?: string;
      /** Headers that the request must have, with their values. */
      headers?: Record<string, string>;
      /** The host: exact, `*.example.com` for all names below it, or "" for any. */
      host_match?: string;
      /** Methods such as "GET"; an empty list allows any. */
      methods?: string[];
      /** The path: exact, `/api/*` for /api and everything below it, or "" for any. */
      path_match?: string;
      /** Routes with a higher priority are tried first. */
      priority?: number;
      /** Rate limit for each client. */
      rate_limit?: {
        /** What identifies a client: "address" or "header:NAME". */
        by?: string;
        /** Requests in each window. As many may come at once. */
        requests: number;
        /** The window. */
        window?: string;
      } | null;
      /** Whether requests without TLS are redirected to https. */
      redirect_to_https?: boolean;
      /** What replaces the matched prefix of the path, such as "/" or "/v2"; without it, the path stays. */
      replace_prefix?: string | null;
      /** Changes to the headers of requests. */
      request_headers?: {
        /** Headers that are removed. */
        remove?: string[];
        /** Headers and their values. They replace those with the same name. */
        set?: Record<string, string>;
      };
      /** Changes to the headers of responses. */
      response_headers?: {
        /** Headers that are removed. */
        remove?: string[];
        /** Headers and their values. They replace those with the same name. */
        set?: Record<string, string>;
      };
      /** How long a backend may take until its response begins; without it, `proxy.response_timeout`. */
      response_timeout?: string | null;
      /** Session affinity: the name of a cookie that keeps a client on its backend; "" is none. */
      sticky_cookie?: string;
      /** How long a request may take in all; 0s is no limit. */
      timeout?: string;
    } | null;
    /** Its id: letters, digits, "-", "_" and ".". */
    id: string;
    /** The route. */
    route: {
      /** How a backend is chosen. */
      algorithm?: "round-robin" | "weighted" | "least-conn" | "power-of-two" | "peak-ewma" | "consistent-hash";
      /** Address blocks that are allowed; an empty list allows all. */
      allow?: string[];
      /** The ids of the backends. */
      backend_pool?: string[];
      /** The largest request body; without it, `proxy.body_bytes_max`. */
      body_bytes_max?: string | null;
      /** Whether text responses are compressed with gzip if the backend has not done it. */
      compress?: boolean;
      /** Address blocks that are denied, also if they are allowed. */
      deny?: string[];
      /** What "consistent-hash" goes by: "address", "path", "header:NAME" or "cookie:NAME". */
      hash_by?: string;
      /** Headers that the request must have, with their values. */
      headers?: Record<string, string>;
      /** The host: exact, `*.example.com` for all names below it, or "" for any. */
      host_match?: string;
      /** Methods such as "GET"; an empty list allows any. */
      methods?: string[];
      /** The path: exact, `/api/*` for /api and everything below it, or "" for any. */
      path_match?: string;
      /** Routes with a higher priority are tried first. */
      priority?: number;
      /** Rate limit for each client. */
      rate_limit?: {
        /** What identifies a client: "address" or "header:NAME". */
        by?: string;
        /** Requests in each window. As many may come at once. */
        requests: number;
        /** The window. */
        window?: string;
      } | null;
      /** Whether requests without TLS are redirected to https. */
      redirect_to_https?: boolean;
      /** What replaces the matched prefix of the path, such as "/" or "/v2"; without it, the path stays. */
      replace_prefix?: string | null;
      /** Changes to the headers of requests. */
      request_headers?: {
        /** Headers that are removed. */
        remove?: string[];
        /** Headers and their values. They replace those with the same name. */
        set?: Record<string, string>;
      };
      /** Changes to the headers of responses. */
      response_headers?: {
        /** Headers that are removed. */
        remove?: string[];
        /** Headers and their values. They replace those with the same name. */
        set?: Record<string, string>;
      };
      /** How long a backend may take until its response begins; without it, `proxy.response_timeout`. */
      response_timeout?: string | null;
      /** Session affinity: the name of a cookie that keeps a client on its backend; "" is none. */
      sticky_cookie?: string;
      /** How long a request may take in all; 0s is no limit. */
      timeout?: string;
    };
  }; answer: RouteRecord };
  /** Returns the state of all backends and routes of the reverse proxy. */
  "proxy:status": { params: {} | null; answer: ProxyStatus };
  /** Sends a request through the reverse proxy, and returns which route has taken it and what the answer was. */
  "proxy:try": { params: {
    /** The host that the client asks for, such as "www.example.com". */
    host: string;
    /** The HTTP method: GET or HEAD. */
    method?: string;
    /** The path, such as "/api/users?page=2". */
    path: string;
  }; answer: ProxyAnswer };
  /** Lists who has changed what in a project, newest first. */
  "research:activity": { params: {
    /** The project. */
    id: string;
    /** How many to return, up to 1000; by default 100. */
    limit?: number | null;
    /** How many to skip. */
    offset?: number;
  }; answer: ResearchActivity };
  /** Adds an instance from a file of QAPLIB, TSPLIB, DIMACS or Matrix Market. */
  "research:addInstance": { params: {
    /** The objective of the best known solution. */
    bestKnown?: number | null;
    /** Its name: from 1 to 64 letters, digits, ".", "_" and "-". */
    name: string;
    /** The type of problem; the format of the text follows from it. */
    problem: "qap" | "tsp" | "clique" | "coloring" | "communities" | "partition" | "ranking" | "table";
    /** The file: of QAPLIB, TSPLIB, DIMACS or Matrix Market. */
    text: string;
  }; answer: InstanceSummary };
  /** Returns what is known of an algorithm. */
  "research:algorithm": { params: {
    /** The domain, for an algorithm that is compared in several. */
    domain?: string | null;
    /** Its id. */
    id: string;
  }; answer: ResearchAlgorithmDetails };
  /** Lists algorithms: measured ones first, then sample rows, which are marked. */
  "research:algorithms": { params: {
    /** Only those of a domain. */
    domain?: string | null;
    /** How many to return, up to 1000; by default 100. */
    limit?: number | null;
    /** Only those with at least this quality, in percent. */
    minQuality?: number | null;
    /** How many to skip. */
    offset?: number;
    /** Only those whose name or domain contains this text. */
    query?: string | null;
    /** quality, speedup and tests sort from high to low, name from A to Z. */
    sortBy?: "rank" | "quality" | "speedup" | "tests" | "name";
    /** Only those of a type. */
    type?: "baseline" | "novel" | "ensemble" | null;
  } | null; answer: ResearchAlgorithms };
  /** Accepts or declines an invitation to a project. */
  "research:answerInvitation": { params: {
    /** Whether to become a member. */
    accept: boolean;
    /** The project. */
    project: string;
    /** The role that is accepted: an invitation for another one is refused. Required for "owner". */
    role?: "viewer" | "editor" | "admin" | "owner" | null;
  }; answer: ResearchInvited };
  /** Runs what is missing for a complete leaderboard of a domain. */
  "research:benchmark": { params: {
    /** quantum, materials, optimization, ml, nas, synthesis or graph. */
    domain: string;
  }; answer: ResearchBenchmarkRequested };
  /** Cancels a study that has not ended. */
  "research:cancelStudy": { params: {
    /** Its id. */
    id: string;
  }; answer: Study };
  /** Comments in a project, or answers a comment. */
  "research:comment": { params: {
    /** The text: from 1 to 10000 characters. "@name" notifies a member. */
    content: string;
    /** The project. */
    id: string;
    /** The comment that it answers. */
    parentId?: string | null;
  }; answer: Comment };
  /** Lists the comments of a project, newest first. */
  "research:comments": { params: {
    /** The project. */
    id: string;
    /** How many to return, up to 1000; by default 100. */
    limit?: number | null;
    /** How many to skip. */
    offset?: number;
  }; answer: ResearchComments };
  /** Compares algorithms in pairs. */
  "research:compare": { params: {
    /** The domain; by default the first one where all of them were measured. */
    domain?: string | null;
    /** From 2 to 20 algorithms. */
    ids: string[];
  }; answer: ResearchComparison };
  /** States a hypothesis. */
  "research:createHypothesis": { params: {
    /** What it takes for granted. */
    assumptions?: string[];
    /** Where it comes from, and where it holds. */
    context?: string;
    /** quantum, materials, optimization, ml, nas, synthesis or graph. */
    domain: string;
    /** Observations that support it. */
    evidence?: string[];
    /** Words that describe it. */
    keywords?: string[];
    /** What must be observed if it is true. */
    predictions?: string[];
    /** The project that it belongs to. */
    project?: string | null;
    /** The claim: from 10 to 5000 characters. */
    text: string;
  }; answer: Hypothesis };
  /** Creates a project that belongs to the caller. */
  "research:createProject": { params: {
    /** What it is about. */
    description?: string | null;
    /** For members who may edit. */
    internalNotes?: string | null;
    /** Its name: from 1 to 200 characters. */
    name?: string | null;
    /** The member who is invited to own it. An administrator of the server transfers it at once. */
    ownerId?: string | null;
    /** Who may read it besides its members. */
    visibility?: "private" | "team" | "public" | null;
  }; answer: Project };
  /** Creates a webhook. Its secret is in this answer alone. */
  "research:createWebhook": { params: {
    /** The events that it is called for; by default all. */
    events?: string[];
    /** The address that is called: of a public host. */
    url: string;
  }; answer: Webhook };
  /** Deletes a comment. Answers to it stay. */
  "research:deleteComment": { params: {
    /** The comment. */
    id: string;
  }; answer: Comment };
  /** Deletes a recorded failure. */
  "research:deleteFailure": { params: {
    /** Its id. */
    id: string;
  }; answer: Done };
  /** Deletes a hypothesis. */
  "research:deleteHypothesis": { params: {
    /** Its id. */
    id: string;
  }; answer: Done };
  /** Deletes a project with its hypotheses and comments. */
  "research:deleteProject": { params: {
    /** The project. */
    id: string;
  }; answer: Done };
  /** Deletes a study that has ended. Its hypotheses stay. */
  "research:deleteStudy": { params: {
    /** Its id. */
    id: string;
  }; answer: Done };
  /** Deletes a webhook. */
  "research:deleteWebhook": { params: {
    /** The webhook. */
    id: string;
  }; answer: Done };
  /** Lists the deliveries of a webhook, newest first. */
  "research:deliveries": { params: {
    /** The webhook. */
    id: string;
    /** How many to return, up to 1000; by default 100. */
    limit?: number | null;
    /** How many to skip. */
    offset?: number;
  }; answer: ResearchDeliveries };
  /** Deletes notifications that were read: one and all older ones. */
  "research:dismiss": { params: {
    /** The newest notification that was read. */
    id: string;
  }; answer: ResearchDismissed };
  /** Returns a domain. */
  "research:domain": { params: {
    /** quantum, materials, optimization, ml, nas, synthesis or graph. */
    domain: string;
  }; answer: DomainSummary };
  /** Lists the domains of research. */
  "research:domains": { params: {} | null; answer: ResearchDomains };
  /** Changes one's own comment. */
  "research:editComment": { params: {
    /** The new text. */
    content: string;
    /** The comment. */
    id: string;
  }; answer: Comment };
  /** States a hypothesis and examines it at once. */
  "research:examine": { params: {
    /** What it takes for granted. */
    assumptions?: string[];
    /** Where it comes from, and where it holds. */
    context?: string;
    /** From 1 to 5, by default 3. */
    depth?: number | null;
    /** quantum, materials, optimization, ml, nas, synthesis or graph. */
    domain: string;
    /** Observations that support it. */
    evidence?: string[];
    /** Words that describe it. */
    keywords?: string[];
    /** "strict" reads whole words; "compat" gives the results of existing servers. */
    mode?: "strict" | "compat";
    /** What must be observed if it is true. */
    predictions?: string[];
    /** The project that it belongs to. */
    project?: string | null;
    /** The science whose rules apply. By default it follows from the domain. */
    science?: "optimization" | "machine_learning" | "physics" | "chemistry" | "biology" | "mathematics" | "computer_science" | "general" | null;
    /** The strategies to use, instead of those of the depth. */
    strategies?: ("logical_contradiction" | "empirical_counter_example" | "analogical_falsification" | "boundary_violation" | "mechanism_implausibility")[] | null;
    /** The claim: from 10 to 5000 characters. */
    text: string;
  }; answer: Hypothesis };
  /** Exports algorithms, the leaderboard, a report or hypotheses as a file. */
  "research:export": { params: {
    /** What is left out. */
    filters?: {
      /** Only a domain. */
      domain?: string | null;
      /** The hypotheses of a project, instead of those that belong to none. */
      project?: string | null;
      /** Only a type of algorithms. */
      type?: "baseline" | "novel" | "ensemble" | null;
    };
    /** csv, json, xlsx, pdf, html, markdown or txt, or a format of a plugin. */
    format: "csv" | "json" | "xlsx" | "pdf" | "html" | "markdown" | "txt" | string;
    /** Parts of a report: algorithms, leaderboard, statistics and metadata. By default all. */
    include?: string[];
    /** What is exported. */
    kind: "algorithms" | "leaderboard" | "report" | "hypotheses";
    /** The layout of the file. */
    options?: {
      /** Whether PDF and HTML have a chart. */
      includeCharts?: boolean;
      /** The column that rows are sorted by. */
      sortBy?: string | null;
      /** asc or desc. */
      sortOrder?: "asc" | "desc";
    };
  }; answer: ResearchExport };
  /** Lists the formats of exports. */
  "research:exportFormats": { params: {} | null; answer: ResearchExportFormats };
  /** Returns a part of a file that was written in the background. */
  "research:exportPart": { params: {
    /** The id of the file. */
    id: string;
    /** The key of its link. */
    key: string;
    /** The number of the part, from 0. */
    part: number;
  }; answer: ResearchExportPart };
  /** Returns the status of a background export. */
  "research:exportStatus": { params: {
    /** Its id. */
    id: string;
    /** The key of its link. */
    key: string;
  }; answer: ResearchStoredExport };
  /** Lists recorded failures, newest first. */
  "research:failures": { params: {
    /** How many to return, up to 1000; by default 100. */
    limit?: number | null;
    /** How many to skip. */
    offset?: number;
  } | null; answer: ResearchFailures };
  /** Proposes hypotheses for a topic, from templates and the words of a domain. */
  "research:generate": { params: {
    /** quantum, materials, optimization, ml, nas, synthesis or graph. */
    domain: string;
    /** How many: from 1 to 50; by default 5. */
    num?: number | null;
    /** The same seed gives the same proposals. By default one is drawn. */
    seed?: number | null;
    /** What the hypotheses are for. */
    topic: string;
  }; answer: ResearchProposals };
  /** Returns a run. */
  "research:getRun": { params: {
    /** Its id. */
    id: string;
  }; answer: Run };
  /** Lists hypotheses, newest first. */
  "research:hypotheses": { params: {
    /** Only those of a domain. */
    domain?: string | null;
    /** How many to return, up to 1000; by default 100. */
    limit?: number | null;
    /** How many to skip. */
    offset?: number;
    /** Those of a project. By default those that belong to none. */
    project?: string | null;
  } | null; answer: ResearchHypotheses };
  /** Returns a hypothesis with its last examination. */
  "research:hypothesis": { params: {
    /** Its id. */
    id: string;
  }; answer: Hypothesis };
  /** Lists the instances that algorithms can solve. */
  "research:instances": { params: {} | null; answer: ResearchInstances };
  /** Lists the projects to which one is invited. */
  "research:invitations": { params: {} | null; answer: ResearchInvitations };
  /** Invites an account to a project. It becomes a member when it accepts. */
  "research:invite": { params: {
    /** The project. */
    id: string;
    /** viewer, editor or admin. */
    role?: "viewer" | "editor" | "admin" | "owner";
    /** The id or the name of the account. */
    userId: string;
  }; answer: Invitation };
  /** Returns the leaderboard: algorithms by the median quality of runs that this server has measured. */
  "research:leaderboard": { params: {
    /** Only a domain. */
    domain?: string | null;
    /** How many to return, up to 100; by default 20. */
    limit?: number | null;
    /** How many to skip. */
    offset?: number;
    /** Whether sample rows follow, which were never measured. */
    samples?: boolean;
    /** rank, quality, speedup or tests. */
    sortBy?: "rank" | "quality" | "speedup" | "tests" | "name";
  } | null; answer: Leaderboard };
  /** Returns the examinations of a month. */
  "research:monthly": { params: {
    /** In UTC, such as "2026-12"; by default the current one. */
    month?: string | null;
  } | null; answer: MonthlyReport };
  /** Lists the notifications of the caller, newest first. */
  "research:notifications": { params: {
    /** How many to return, up to 1000; by default 100. */
    limit?: number | null;
    /** How many to skip. */
    offset?: number;
  } | null; answer: ResearchNotifications };
  /** Asks the language model of the configuration what speaks against a hypothesis. Nobody has checked its answer. */
  "research:opinion": { params: {
    /** Its id. */
    id: string;
  }; answer: Opinion };
  /** Returns the profile of a user; by default one's own. */
  "research:profile": { params: {
    /** The id of the account. */
    userId?: string | null;
  } | null; answer: Profile };
  /** Returns a project, as the caller may see it. */
  "research:project": { params: {
    /** The project. */
    id: string;
  }; answer: Project };
  /** Lists the projects that the caller may see. */
  "research:projects": { params: {
    /** How many to return, up to 1000; by default 100. */
    limit?: number | null;
    /** How many to skip. */
    offset?: number;
  } | null; answer: ResearchProjects };
  /** Returns the questions of the evidence checklist. */
  "research:questions": { params: {} | null; answer: ResearchQuestions };
  /** Adds or removes one's reaction to a comment. */
  "research:react": { params: {
    /** The reaction, such as an emoji. */
    emoji: string;
    /** The comment. */
    id: string;
    /** Whether it is removed. */
    remove?: boolean;
  }; answer: Comment };
  /** Recommends the best measured algorithm of each domain in one's profile that one has not run yet. */
  "research:recommendations": { params: {} | null; answer: ResearchRecommendations };
  /** Records a failure, so that it is found before somebody tries the same. */
  "research:recordFailure": { params: {
    /** Where and with what. */
    context?: string;
    /** What has happened. */
    description?: string;
    /** What has failed. */
    failureType?: "hypothesis" | "experimental" | "computational" | "integration" | "theoretical";
    /** What was claimed or tried: from 10 to 5000 characters. */
    hypothesis: string;
    /** What was learned. */
    lessonsLearned?: string[];
    /** How to avoid it. */
    preventionStrategies?: string[];
    /** Why it has failed. */
    rootCauses?: string[];
    /** The severity of the failure. */
    severity?: "critical" | "major" | "minor";
  }; answer: Failure };
  /** Calls a webhook with a test event, or once more for an earlier delivery. */
  "research:redeliver": { params: {
    /** The delivery to repeat; by default a test event is sent. */
    delivery?: string | null;
    /** The webhook. */
    id: string;
  }; answer: ResearchRedelivery };
  /** Deletes an instance that was added. Its runs stay. */
  "research:removeInstance": { params: {
    /** Its name. */
    name: string;
  }; answer: Done };
  /** Removes a member from a project, or withdraws an invitation. */
  "research:removeMember": { params: {
    /** The project. */
    id: string;
    /** The id or the name of the account. */
    userId: string;
  }; answer: Project };
  /** Runs an algorithm on an instance, as a job. The server measures the result itself. */
  "research:run": { params: {
    /** The algorithm. */
    algorithm: string;
    /** What each may do. By default that of the leaderboard. */
    budget?: {
      /** Candidate solutions that may be evaluated; 0 is no limit. With this limit alone, the same seed gives the same result on every machine. */
      evaluations?: number;
      /** Milliseconds. */
      timeMs: number;
    } | null;
    /** The instance. */
    instance: string;
    /** How many runs: from 1 to 100. */
    runs?: number;
    /** The seed of the first run; each further run has the next one. */
    seed?: number;
  }; answer: ResearchRunRequested };
  /** Lists runs, newest first. */
  "research:runs": { params: {
    /** Only those of an algorithm. */
    algorithm?: string | null;
    /** How many to return, up to 1000; by default 100. */
    limit?: number | null;
    /** How many to skip. */
    offset?: number;
  } | null; answer: ResearchRuns };
  /** Ranks the measured algorithms of a domain by quality, speed and reliability together. */
  "research:select": { params: {
    /** The domain. */
    domain: string;
    /** The least quality, in percent. All runs have the same time, so there is no limit for that. */
    minQuality?: number;
  }; answer: ResearchSelection };
  /** Adds a member to a project, or changes its role. */
  "research:setMember": { params: {
    /** The project. */
    id: string;
    /** viewer, editor or admin. */
    role?: "viewer" | "editor" | "admin" | "owner";
    /** The id or the name of the account. */
    userId: string;
  }; answer: Project };
  /** Shares a result with the members of a project. */
  "research:share": { params: {
    /** The project. */
    id: string;
    /** The id of a run, a study or a hypothesis. */
    resultId: string;
  }; answer: Project };
  /** Finds failures that resemble a hypothesis. */
  "research:similarFailures": { params: {
    /** Where and with what. */
    context?: string;
    /** What has happened. */
    description?: string;
    /** What has failed. */
    failureType?: "hypothesis" | "experimental" | "computational" | "integration" | "theoretical";
    /** What was claimed or tried: from 10 to 5000 characters. */
    hypothesis: string;
    /** What was learned. */
    lessonsLearned?: string[];
    /** How to avoid it. */
    preventionStrategies?: string[];
    /** Why it has failed. */
    rootCauses?: string[];
    /** The severity of the failure. */
    severity?: "critical" | "major" | "minor";
  }; answer: SimilarFailures };
  /** Writes a file in the background, for whatever is too large for one answer. Its link lasts a day. */
  "research:startExport": { params: {
    /** What is left out. */
    filters?: {
      /** Only a domain. */
      domain?: string | null;
      /** The hypotheses of a project, instead of those that belong to none. */
      project?: string | null;
      /** Only a type of algorithms. */
      type?: "baseline" | "novel" | "ensemble" | null;
    };
    /** csv, json, xlsx, pdf, html, markdown or txt, or a format of a plugin. */
    format: "csv" | "json" | "xlsx" | "pdf" | "html" | "markdown" | "txt" | string;
    /** Parts of a report: algorithms, leaderboard, statistics and metadata. By default all. */
    include?: string[];
    /** What is exported. */
    kind: "algorithms" | "leaderboard" | "report" | "hypotheses";
    /** The layout of the file. */
    options?: {
      /** Whether PDF and HTML have a chart. */
      includeCharts?: boolean;
      /** The column that rows are sorted by. */
      sortBy?: string | null;
      /** asc or desc. */
      sortOrder?: "asc" | "desc";
    };
  }; answer: ResearchStoredExport };
  /** Begins a study: hypotheses for a topic, their examination, experiments and a report. It runs as a job. */
  "research:startStudy": { params: {
    /** quantum, materials, optimization, ml, nas, synthesis or graph. */
    domain: string;
    /** How many hypotheses it examines: from 1 to 20. */
    numHypotheses?: number;
    /** The strategies of the examinations. By default all. */
    strategies?: ("logical_contradiction" | "empirical_counter_example" | "analogical_falsification" | "boundary_violation" | "mechanism_implausibility")[] | null;
    /** What it is about: from 3 to 200 characters. */
    topic: string;
    /** Whether it gets a universe: each hypothesis is a branch there, and those that an experiment supports are merged. */
    universe?: boolean;
  }; answer: Study };
  /** Returns the statistics of the measured algorithms of a domain. */
  "research:statistics": { params: {
    /** quantum, materials, optimization, ml, nas, synthesis or graph. */
    domain: string;
  }; answer: DomainStatistics };
  /** Lists studies, newest first. */
  "research:studies": { params: {
    /** How many to return, up to 1000; by default 100. */
    limit?: number | null;
    /** How many to skip. */
    offset?: number;
  } | null; answer: ResearchStudies };
  /** Returns a study with what it has found so far. */
  "research:study": { params: {
    /** Its id. */
    id: string;
  }; answer: Study };
  /** Returns the examinations of each of the last days. */
  "research:trends": { params: {
    /** From 1 to 365; by default 30. */
    days?: number | null;
  } | null; answer: Trends };
  /** Changes one's own profile. Administrators change all. */
  "research:updateProfile": { params: {
    /** Something about the user. */
    bio?: string | null;
    /** What the user works on. */
    domains?: string[] | null;
    /** For the user and administrators alone. */
    email?: string | null;
    /** The name. */
    name?: string | null;
    /** Needs the permission research:admin. */
    organization?: string | null;
    /** The address of a picture. */
    profileImage?: string | null;
    /** The account; by default that of the caller. Others need the permission research:admin. */
    userId?: string | null;
  }; answer: Profile };
  /** Changes a project, its visibility or its owner. */
  "research:updateProject": { params: {
    /** What it is about. */
    description?: string | null;
    /** The project. */
    id: string;
    /** For members who may edit. */
    internalNotes?: string | null;
    /** Its name: from 1 to 200 characters. */
    name?: string | null;
    /** The member who is invited to own it. An administrator of the server transfers it at once. */
    ownerId?: string | null;
    /** Who may read it besides its members. */
    visibility?: "private" | "team" | "public" | null;
  }; answer: Project };
  /** Enables or disables a webhook, or replaces its secret. */
  "research:updateWebhook": { params: {
    /** Whether it is called. */
    enabled?: boolean | null;
    /** The webhook. */
    id: string;
    /** Whether it gets a new secret, which the answer has. */
    newSecret?: boolean;
  }; answer: Webhook };
  /** Examines a hypothesis: tries to refute it by rules that explain themselves. */
  "research:validate": { params: {
    /** From 1 to 5, by default 3: contradictions, then also boundaries, counter-examples and analogies, mechanisms, and the evidence checklist. */
    depth?: number | null;
    /** The hypothesis. */
    id: string;
    /** "strict" reads whole words; "compat" gives the results of existing servers. */
    mode?: "strict" | "compat";
    /** The science whose rules apply. By default it follows from the domain. */
    science?: "optimization" | "machine_learning" | "physics" | "chemistry" | "biology" | "mathematics" | "computer_science" | "general" | null;
    /** The strategies to use, instead of those of the depth. */
    strategies?: ("logical_contradiction" | "empirical_counter_example" | "analogical_falsification" | "boundary_violation" | "mechanism_implausibility")[] | null;
  }; answer: Examination };
  /** Lists one's webhooks, without their secrets. */
  "research:webhooks": { params: {} | null; answer: ResearchWebhooks };
  /** Deletes a role and removes it from all users who have it. */
  "roles:delete": { params: {
    /** The name of the role. */
    name: string;
  }; answer: Deleted };
  /** Returns a role. */
  "roles:get": { params: {
    /** The name of the role. */
    name: string;
  }; answer: Role };
  /** Lists all roles. */
  "roles:list": { params: {} | null; answer: Roles };
  /** Creates a role, or replaces its permissions. */
  "roles:set": { params: {
    /** A description of the role. */
    description?: string | null;
    /** The name of the role: letters, digits, "_" and "-". */
    name: string;
    /** The permissions that the role grants, such as "kv:get", "kv:*", "topic:publish:chat". */
    permissions: string[];
  }; answer: Role };
  /** Lists the methods that clients provide, with their providers and running calls. */
  "services:list": { params: unknown; answer: Services };
  /** Provides methods for all clients: calls are passed to this session. Needs the permission service:provide:NAMESPACE. */
  "services:provide": { params: {
    /** How many calls of each method it takes at the same time. */
    concurrency?: number;
    /** The methods. */
    methods: ({
      /** What it does, in one sentence. */
      description?: string;
      /** Whether a call may run again on another provider if the first one disconnects. */
      idempotent?: boolean;
      /** Its name, such as "chat:send". */
      name: string;
      /** The permission that callers need. */
      permission?: string | null;
      /** The JSON Schema of the parameters, which the server checks. */
      schema?: unknown;
      /** The time limit for an answer, in milliseconds; at most an hour. */
      timeoutMs?: number | null;
    })[];
  }; answer: MethodsProvided };
  /** Withdraws methods that this session provides. Running calls are finished. */
  "services:withdraw": { params: {
    /** The names of the methods. */
    methods: string[];
  }; answer: MethodsWithdrawn };
  /** Closes the connection of a session, or ends the session for good. */
  "sessions:disconnect": { params: {
    /** Whether to end the session. Otherwise only its connection is closed, and the client can resume it. */
    end?: boolean;
    /** The id of the session. */
    session: string;
  }; answer: SessionDisconnected };
  /** Ends the notifications of sessions:frames. */
  "sessions:endFrames": { params: unknown; answer: Ended };
  /** Notifies the caller of each frame of another session's connection, until that ends. Frames with secrets are left out. */
  "sessions:frames": { params: {
    /** The id of the session. */
    session: string;
  }; answer: SessionFrames };
  /** Returns a session with its subscriptions and what waits for it. */
  "sessions:get": { params: {
    /** The id of the session. */
    session: string;
  }; answer: SessionDetails };
  /** Lists sessions, connected or not, ordered by id. */
  "sessions:list": { params: {
    /** Only sessions from this address, or from addresses that begin with this text. */
    address?: string | null;
    /** Only sessions with, or without, a connection. */
    connected?: boolean | null;
    /** The cursor from the previous page. */
    cursor?: string | null;
    /** The maximum number of sessions to return, at most 1000. */
    limit?: number | null;
    /** Only sessions that are subscribed to this topic, or to a pattern that fits it. */
    topic?: string | null;
    /** Only sessions of the user with this name. */
    user?: string | null;
  } | null; answer: SessionList };
  /** Sends a notification to one session. */
  "sessions:notify": { params: {
    /** What it says. */
    data?: unknown;
    /** The id of the session. */
    session: string;
    /** The topic of the notification, such as "server:notice". */
    topic: string;
  }; answer: Done };
  /** Revokes the state tokens of the session, so that it ends with its connection. */
  "starling:end": { params: unknown; answer: Ended };
  /** Returns one value of the session, or all of them. */
  "starling:get": { params: {
    /** The name of the value; without it, all values are returned. */
    name?: string | null;
  } | null; answer: SessionValues };
  /** An older name of starling:state. */
  "starling:getToken": { params: unknown; answer: SessionToken };
  /** Stores a value in the session. */
  "starling:set": { params: {
    /** The name of the value, at most 128 characters. */
    name: string;
    /** The value; null deletes it. */
    value?: unknown;
  }; answer: SessionSaved };
  /** Returns a state token, with which the client can resume this session. */
  "starling:state": { params: unknown; answer: SessionToken };
  /** Returns the protocol version and the features of this server. */
  "system:capabilities": { params: unknown; answer: Capabilities };
  /** Returns what occupies the memory of the server, in bytes. */
  "system:memory": { params: {} | null; answer: ServerMemory };
  /** Lists all methods with their options and schemas. */
  "system:methods": { params: unknown; answer: MethodList };
  /** Returns the metrics of the server in the Prometheus text format. */
  "system:metrics": { params: {} | null; answer: MetricsPage };
  /** Returns the time and the uptime of the server. */
  "system:ping": { params: unknown; answer: Pong };
  /** Records a CPU profile and returns its collapsed stacks, for a flame graph. */
  "system:profile": { params: {
    /** How long to watch, in seconds: 1 to 20. */
    seconds?: number;
  } | null; answer: ProcessorProfile };
  /** Returns the health of the server and the size of its data. */
  "system:status": { params: {} | null; answer: ServerStatus };
  /** Lists the signing keys of tokens, the current one first. Secrets are not included. */
  "token:keys": { params: {} | null; answer: TokenKeys };
  /** Replaces all signing keys after a leak. All sessions end, and all access tokens are invalid; refresh tokens and API keys stay valid. */
  "token:revokeKeys": { params: {} | null; answer: TokenRotated };
  /** Rotates the signing key of tokens. Existing tokens stay valid until they expire. */
  "token:rotate": { params: {} | null; answer: TokenRotated };
  /** Returns the latest publications of a topic, or those after a position. */
  "topic:history": { params: {
    /** The maximum number of publications: 100 by default, at most 1000. */
    limit?: number | null;
    /** Only publications after this position, the oldest first. Without it, the latest ones. */
    since?: string | null;
    /** The topic. */
    topic: string;
  }; answer: TopicHistory };
  /** Lists the topics of a namespace with their statistics. */
  "topic:list": { params: {
    /** The last name of the previous page. */
    after?: string;
    /** The maximum number of topics: 100 by default, at most 1000. */
    limit?: number | null;
    /** The namespace. */
    namespace: string;
    /** Only topics that begin with this prefix. */
    prefix?: string;
  }; answer: TopicList };
  /** Lists the namespaces of topics. Needs the permission admin:topics. */
  "topic:namespaces": { params: {} | null; answer: TopicNamespaces };
  /** Returns the presence of a topic: who is subscribed to it. */
  "topic:presence": { params: {
    /** Whether to list each session, or each user once. */
    by?: "session" | "user";
    /** The cursor from the previous page. */
    cursor?: string | null;
    /** The maximum number of sessions per page: 100 by default, at most 1000; 0 returns only the counts. */
    limit?: number | null;
    /** The topic. */
    topic: string;
  }; answer: TopicPresence };
  /** Publishes on a topic. */
  "topic:publish": { params: {
    /** The data: any JSON value. */
    data: unknown;
    /** false: the publisher itself does not get it. */
    echo?: boolean;
    /** false: only for those who are subscribed now. It is not kept, and not sent again after a lost connection. */
    history?: boolean;
    /** Tags that subscribers can filter by. */
    tags?: Record<string, string>;
    /** The topic. */
    topic: string;
  }; answer: TopicPublished };
  /** Returns the statistics of a topic, or of all topics together. */
  "topic:stats": { params: {
    /** The topic; without it, the totals of all topics. */
    topic?: string | null;
  } | null; answer: TopicStats };
  /** Subscribes to topics or patterns of topics, from now on or from an earlier position. */
  "topic:subscribe": { params: {
    /** What other members learn about this one, such as {"name": "Ann", "typing": true}: any JSON of up to 1 KiB. Subscribing again changes it. */
    about?: unknown;
    /** The tags that publications must have: {"tag": "text"} or {"tag": ["text", ...]}. */
    filter?: unknown;
    /** Whether to be notified when subscribers join and leave (presence). */
    presence?: boolean;
    /** The position of the last received publication. Publications after it are sent again. */
    since?: string | null;
    /** The topic, or a pattern where the namespace allows it: * is one segment, ** one or more. */
    topic?: string | null;
    /** Several topics: subscribes to all of them or to none. */
    topics?: string[] | null;
  }; answer: TopicSubscribe };
  /** Ends subscriptions. */
  "topic:unsubscribe": { params: {
    /** The topic or pattern. */
    topic?: string | null;
    /** Several topics or patterns. */
    topics?: string[] | null;
  }; answer: TopicUnsubscribed };
  /** Analyzes a universe and verifies its state. */
  "universe:analyze": { params: {
    /** The universe. */
    universe: string;
  }; answer: UniverseAnalysis };
  /** Runs several operations in order. */
  "universe:batch": { params: {
    /** The operations, in order. A failed or invalid one does not stop the others. */
    operations: unknown[];
  }; answer: UniverseBatchDone };
  /** Runs the benchmark of universes on this server. */
  "universe:benchmark": { params: {
    /** Whether to run the benchmark; otherwise the last result is returned, if there is one. */
    run?: boolean;
  } | null; answer: UniverseBenchmark };
  /** Commits the state of a universe. */
  "universe:commit": { params: {
    /** The author; by default the name of the caller. */
    author?: string | null;
    /** A description. */
    description?: string | null;
    /** The commit message. */
    message?: string;
    /** A display name. */
    name?: string | null;
    /** Labels to find the commit by. */
    tags?: string[];
    /** The universe. */
    universe: string;
  }; answer: UniverseCommitted };
  /** Creates universes from an initial state. */
  "universe:create": { params: {
    /** The number of universes, 1 by default. */
    count?: number | null;
    /** Metadata of the application for each universe. */
    metadata?: Record<string, unknown>;
    /** A display name. */
    name?: string | null;
    /** The initial JSON state of each universe. */
    state?: Record<string, unknown>;
    /** The type: what the universes are for, in one word; "default" by default. */
    type?: string | null;
  }; answer: UniversesMade };
  /** Deletes a universe and its descendants. */
  "universe:delete": { params: {
    /** The universe. */
    universe: string;
  }; answer: UniversesDeleted };
  /** Compares two states. */
  "universe:diff": { params: {
    /** A universe, or a snapshot, commit, alias or tag. */
    from: string;
    /** The maximum number of paths to list, at most 10000. */
    limit?: number | null;
    /** The universe, snapshot, commit, alias or tag to compare with. */
    to: string;
    /** Whether the response includes the values. */
    values?: boolean;
  }; answer: UniverseDiff };
  /** Lists the files of a universe. */
  "universe:files": { params: {
    /** The path after which the page starts. */
    after?: string;
    /** A snapshot, commit, alias or tag to read instead of the current state. */
    at?: string | null;
    /** The maximum number of files to return, at most 1000. */
    limit?: number | null;
    /** Lists only paths with this prefix. */
    prefix?: string;
    /** The universe. */
    universe: string;
  }; answer: UniverseFiles };
  /** Forks a universe, or the KV keys of the application. */
  "universe:fork": { params: {
    /** A snapshot, commit, alias or tag to fork instead of the current state. */
    at?: string | null;
    /** A JSON Merge Patch to apply to the state of each fork. */
    changes?: Record<string, unknown>;
    /** The number of forks, 1 by default. */
    count?: number | null;
    /** Whether the metadata of the source is not inherited. */
    freshMetadata?: boolean;
    /** The same; "main" forks the KV keys of the application. */
    from?: string | null;
    /** Metadata of the application for each fork, in addition to that of the source. */
    metadata?: Record<string, unknown>;
    /** A display name. */
    name?: string | null;
    /** The type: what the forks are for, in one word; that of the source by default. */
    type?: string | null;
    /** The universe to fork. */
    universe?: string | null;
  }; answer: UniversesMade };
  /** Deletes unreferenced objects and old history. */
  "universe:gc": { params: {
    /** The number of latest commits to keep for each universe; all by default. */
    commits?: number | null;
    /** Keeps commits that are younger than this, such as "7d", whatever their number. */
    youngerThan?: string | null;
  } | null; answer: UniversesSwept };
  /** Returns the metadata and the state of a universe. */
  "universe:get": { params: {
    /** A snapshot, commit, alias or tag to read instead of the current state. */
    at?: string | null;
    /** A JSON Pointer to a part of the state; the whole state by default. */
    pointer?: string;
    /** The universe. */
    universe: string;
    /** Whether to leave out the state. */
    withoutState?: boolean;
  }; answer: UniverseState };
  /** Lists universes in order of creation. */
  "universe:list": { params: {
    /** The cursor of the previous page. */
    cursor?: string | null;
    /** The maximum number of universes to return, at most 1000. */
    limit?: number | null;
  }; answer: UniverseList };
  /** Lists the latest commits of a universe. */
  "universe:log": { params: {
    /** A snapshot, commit, alias or tag to start from. */
    from?: string | null;
    /** The maximum number of commits to return, at most 10000. */
    limit?: number | null;
    /** The universe; required if `from` is missing. */
    universe?: string | null;
  }; answer: UniverseLog };
  /** Writes a state to the disk of the server as files. */
  "universe:materialize": { params: {
    /** Glob patterns of which none may match. */
    exclude?: string[];
    /** The universe, snapshot, commit, alias or tag to write. */
    from: string;
    /** Glob patterns of which one must match; an empty list matches all. */
    include?: string[];
    /** The output directory, below the configured one. */
    outputDir: string;
  }; answer: UniverseMaterialized };
  /** Merges the states of universes into one. */
  "universe:merge": { params: {
    /** The commit message. */
    message?: string | null;
    /** The side that wins conflicts. */
    onConflict?: "ours" | "theirs" | null;
    /** Resolutions of single conflicts, by path. */
    resolutions?: Record<string, {
      take: "ours" | "theirs";
    } | {
      value: unknown;
    } | {
      delete: boolean;
    }>;
    /** The universes to merge, in this order. */
    sources: string[];
    /** The merge strategy, "three-way" by default. */
    strategy?: "replace" | "union" | "three-way" | "theirs" | "ours" | null;
    /** The universe to merge into; "main" stands for the KV keys of the application. */
    target: string;
  }; answer: UniverseMerged };
  /** Runs an operation by its name, as the REST API does. */
  "universe:operate": { params: {
    /** snapshot, clone, update, branch, merge, analyze, commit, restore, diff or materialize. */
    operation: string;
    /** The parameters of the operation. */
    params?: Record<string, unknown>;
    /** The universe. */
    universe: string;
  }; answer: UniverseOperated };
  /** Reads a file of a universe. */
  "universe:read": { params: {
    /** A snapshot, commit, alias or tag to read instead of the current state. */
    at?: string | null;
    /** The offset of the first byte to read. */
    offset?: number;
    /** The path of the file. */
    path: string;
    /** The universe. */
    universe: string;
  }; answer: UniverseFilePart };
  /** Resets the state to that of an earlier commit. */
  "universe:restore": { params: {
    /** Whether only the files are restored, and the JSON and the keys stay as they are. */
    filesOnly?: boolean;
    /** The snapshot, commit, alias or tag to restore. */
    to: string;
    /** The universe. */
    universe: string;
  }; answer: UniverseRestored };
  /** Returns statistics of all universes. */
  "universe:stats": { params: Record<string, unknown> | null; answer: UniverseStatistics };
  /** Sets or deletes a tag on a commit. */
  "universe:tag": { params: {
    /** The snapshot, commit, alias or tag to set the tag on. */
    at?: string | null;
    /** Whether to delete the tag. */
    delete?: boolean;
    /** The name of the tag. */
    name: string;
    /** The universe whose last commit is tagged. */
    universe?: string | null;
  }; answer: UniverseTagged };
  /** Lists tags by name, with their commits, in pages. */
  "universe:tags": { params: {
    /** Only the tags on the commits with these ids. */
    commits?: string[] | null;
    /** The maximum number of tags: 1000 by default, and at most. */
    limit?: number | null;
    /** Only the tag of this name. */
    name?: string | null;
    /** How many tags to skip. */
    offset?: number;
  } | null; answer: UniverseTags };
  /** Changes the state with a JSON Merge Patch, or replaces it. */
  "universe:update": { params: {
    /** Whether `updates` is a patch; otherwise it replaces the whole state. */
    merge?: boolean;
    /** The universe. */
    universe: string;
    /** A JSON Merge Patch, or the whole new state. */
    updates: Record<string, unknown>;
  }; answer: UniverseUpdated };
  /** Writes and deletes files atomically. */
  "universe:write": { params: {
    /** The files to write or delete. */
    files: ({
      /** Whether to append the content to the existing file. */
      append?: boolean;
      /** The content in base64. */
      base64?: string | null;
      /** Whether to delete the file. */
      delete?: boolean;
      /** The relative path, with / as separator. */
      path: string;
      /** The content as text. */
      text?: string | null;
    })[];
    /** The universe. */
    universe: string;
  }; answer: UniverseWritten };
  /** Subscribes to events of universes. */
  "universes:subscribe": { params: {
    /** The universe to watch; all of them by default. */
    universe?: string | null;
  } | null; answer: SubscribedTopics };
  /** Unsubscribes from events of universes. */
  "universes:unsubscribe": { params: {
    /** The universe to watch; all of them by default. */
    universe?: string | null;
  } | null; answer: Ended };
  /** Assigns a role to a user. */
  "users:assignRole": { params: {
    /** The name of the role. */
    role: string;
    /** The user, by id or name. */
    user: string;
  }; answer: UserRoles };
  /** Creates an account. */
  "users:create": { params: {
    /** The password: 8 to 72 bytes. */
    password: string;
    /** The roles; without them, the user gets the default role for registrations. */
    roles?: string[] | null;
    /** The username: 3 to 64 letters, digits, ".", "_" and "-". */
    username: string;
  }; answer: User };
  /** Deletes an account and its API keys. */
  "users:delete": { params: {
    /** The user, by id or name. */
    user: string;
  }; answer: Deleted };
  /** Disables an account: ends all logins of the user and refuses new ones. */
  "users:disable": { params: {
    /** The user, by id or name. */
    user: string;
  }; answer: User };
  /** Enables a disabled account: the user can log in again. */
  "users:enable": { params: {
    /** The user, by id or name. */
    user: string;
  }; answer: User };
  /** Returns a user. */
  "users:get": { params: {
    /** The user, by id or name. */
    user: string;
  }; answer: User };
  /** Lists the API keys of a user. */
  "users:keys": { params: {
    /** The user, by id or name. */
    user: string;
  }; answer: ApiKeys };
  /** Lists users, ordered by id. */
  "users:list": { params: {
    /** The cursor from the previous page. */
    cursor?: string | null;
    /** The maximum number of users to return, at most 1000. */
    limit?: number | null;
    /** Only users with this text in their name. */
    search?: string;
  } | null; answer: Users };
  /** Ends all logins of a user. */
  "users:logout": { params: {
    /** The user, by id or name. */
    user: string;
  }; answer: Done };
  /** Revokes an API key of a user. */
  "users:revokeKey": { params: {
    /** The id of the key. */
    id: string;
    /** The user, by id or name. */
    user: string;
  }; answer: Revoked };
  /** Revokes an access token of a user. */
  "users:revokeToken": { params: {
    /** The `jti` of the access token. */
    jti: string;
    /** The user, by id or name. */
    user: string;
  }; answer: Done };
  /** Sets the password of a user and ends all its logins. */
  "users:setPassword": { params: {
    /** The password: 8 to 72 bytes. */
    password: string;
    /** The user, by id or name. */
    user: string;
  }; answer: User };
  /** Removes a role from a user. */
  "users:unassignRole": { params: {
    /** The name of the role. */
    role: string;
    /** The user, by id or name. */
    user: string;
  }; answer: UserRoles };
  /** Sets the password of a user, disables or enables the account, or both at once. */
  "users:update": { params: {
    /** Whether the account is disabled. */
    disabled?: boolean | null;
    /** A new password: 8 to 72 bytes. Ends all logins of the user. */
    password?: string | null;
    /** The user, by id or name. */
    user: string;
  }; answer: User };
}

/** The operations since the server started. */
export type AccessPatterns = {
  /** In milliseconds. */
  averageTimeBetweenOperations: number | null;
  mostCommonOperation: string | null;
  operationTypes: Record<string, number>;
  totalOperations: number;
};

/** The activity of the server, the oldest step first. */
export type ActivityHistory = {
  samples: ActivitySample[];
  /** The length of a step in milliseconds. */
  step: number;
};

/** What happened within one step; rates are per second. */
export type ActivitySample = {
  /** The end of the step. */
  at: number;
  commits: number;
  connections: number;
  deliveries: number;
  errors: number;
  /** Bytes of memory that the process occupies. */
  memory: number;
  /** Messages that came from clients over sockets. */
  messagesIn: number;
  /** Messages that went to them. */
  messagesOut: number;
  publications: number;
  requests: number;
  /** Milliseconds that 99 of 100 requests did not exceed. */
  responseP99: number;
};

/** How a backend is chosen for a request (load balancing). */
export type Algorithm = "round-robin" | "weighted" | "least-conn" | "power-of-two" | "peak-ewma" | "consistent-hash";

/** What an algorithm is compared as. */
export type AlgorithmType = "baseline" | "novel" | "ensemble";

/** Counters of all topics. */
export type AllTopicCounts = {
  /** Deliveries since the start. */
  deliveries: number;
  /** The approximate size of all histories in bytes. */
  historyBytes: number;
  /** Publications since the start. */
  publications: number;
  /** Subscriptions. */
  subscribers: number;
  /** Topics in memory. */
  topics: number;
};

/** An API key, without its secret. Times are in milliseconds since the Unix epoch. */
export type ApiKey = {
  /** Creation time. */
  createdAt: number;
  /** Expiry time; null is never. */
  expiresAt: number | null;
  /** Its id. */
  id: string;
  /** Its name, chosen by the owner. */
  name: string;
  /** Its scopes. */
  scopes: string[];
  /** Its owner. */
  userId: string;
};

export type ApiKeys = {
  keys: ApiKey[];
};

/** Who performed an action, and from where. */
export type AuditCaller = {
  /** Its address. */
  address: string | null;
  /** The transport: "socket", "rest", "demo", "cli" or "server". */
  face: string;
  /** Its name; null if it has none. */
  name: string | null;
  /** The id of the request. */
  requestId: string | null;
  /** Its account. */
  user: string | null;
};

/** The result of a successful verification. */
export type AuditLog = {
  /** The number of the first record; earlier ones have expired. */
  first: number;
  /** The hash of the last record, in hexadecimal digits. A copy kept elsewhere proves later that nothing up to this record was changed. */
  hash: string;
  /** The number of the last record. */
  last: number;
  /** The number of records. */
  records: number;
};

/** A record as it is stored and returned. */
export type AuditRecord = {
  /** The action, such as "user.create". */
  action: string;
  /** The state after. */
  after: any;
  /** Time of the action, in milliseconds since the Unix epoch. */
  at: number;
  /** The state before. */
  before: any;
  /** Who performed it. */
  caller: AuditCaller;
  /** Whether the action succeeded. */
  done: boolean;
  /** Its number, counted from 1. */
  number: number;
  /** The hash of the previous record, in hexadecimal digits; 64 zeros in the first one. */
  previous: string;
  /** Its target, such as "user:ann". */
  target: string;
};

export type AuditRecords = {
  /** `before` of the next page; null at the end. */
  before: number | null;
  records: AuditRecord[];
};

export type AuditVerified = {
  intact: boolean;
  log?: AuditLog | null;
  problem?: string | null;
};

/** A server that answers requests. */
export type Backend = {
  /** Host and port, such as "127.0.0.1:3000" or "app.internal:80". A name is resolved again when its DNS record expires. */
  address: string;
  /** Whether it takes no new requests. Those that run are finished. */
  draining: boolean;
  /** How its health is checked. */
  health: HealthCheck;
  /** Whether requests are sent by HTTP/2, without TLS or over it. */
  http2: boolean;
  /** TLS to the backend; without it, the connection is not encrypted. */
  tls: UpstreamTls | null;
  /** Its share of requests relative to the others, from 1 to 1000. */
  weight: number;
  /** Where it is. Backends in the zone of the proxy are preferred. */
  zone: string;
};

/** Whether a backend is drained. */
export type BackendDraining = {
  draining: boolean;
  id: string;
};

/** A page of backends, by id. */
export type BackendPage = {
  backends: BackendStatus[];
  /** How many there are in all pages. */
  total: number;
};

/** A backend with its id. */
export type BackendRecord = {
  /** Host and port, such as "127.0.0.1:3000" or "app.internal:80". A name is resolved again when its DNS record expires. */
  address: string;
  /** Whether it takes no new requests. Those that run are finished. */
  draining: boolean;
  /** How its health is checked. */
  health: HealthCheck;
  /** Whether requests are sent by HTTP/2, without TLS or over it. */
  http2: boolean;
  id: string;
  /** TLS to the backend; without it, the connection is not encrypted. */
  tls: UpstreamTls | null;
  /** Its share of requests relative to the others, from 1 to 1000. */
  weight: number;
  /** Where it is. Backends in the zone of the proxy are preferred. */
  zone: string;
};

/** Whether a backend gets requests. */
export type BackendState = "ready" | "trial" | "ejected" | "down" | "open" | "draining";

/** The state of a backend. */
export type BackendStatus = {
  /** Requests that are running. */
  active_connections: number;
  /** Its host and port. */
  address: string;
  /** Its circuit breaker. */
  circuit: CircuitState;
  /** Whether its circuit is open. */
  circuit_open: boolean;
  /** Failed requests and checks in a row. */
  consecutive_fails: number;
  /** Whether it takes no new requests. */
  draining: boolean;
  /** Requests without a usable response since it was added. */
  failure_count: number;
  /** Whether its health checks pass. */
  healthy: boolean;
  /** Its id. */
  id: string;
  /** The time of its last health check, in milliseconds since the Unix epoch. */
  last_checked: number | null;
  /** Why that check failed; null if it passed. */
  last_failure: string | null;
  /** Time until a response begins, in milliseconds: median of the last seconds. */
  latency_p50_ms: number;
  /** The same for 90 % of responses. */
  latency_p90_ms: number;
  /** The same for 99 % of responses. */
  latency_p99_ms: number;
  /** How many of them were server errors. */
  recent_errors: number;
  /** Responses of the last seconds. */
  recent_responses: number;
  /** The share of its requests that it gets after a return, in percent (slow start). */
  share: number;
  /** Whether it gets requests, or why not. */
  state: BackendState;
  /** Its share of requests relative to the others. */
  weight: number;
};

export type BackupEntry = {
  /** Milliseconds since the Unix epoch. */
  createdAt: number | null;
  name: string;
  /** Whether `backup.keep` never deletes it, because it is of another history of the store. */
  unmanaged: boolean;
};

export type BackupList = {
  backups: BackupEntry[];
  encrypted: boolean;
  /** Seconds between two backups on schedule; 0 if none are made. */
  every: number;
  /** How many are kept, besides the unmanaged ones. */
  keep: number;
  /** The directory or bucket. */
  to: string;
  /** How many there are in all pages. */
  total: number;
};

export type BackupMade = {
  name: string;
  /** A universe that is incomplete in the backup, as it already was in the store. */
  problem: string | null;
};

export type BackupVerified = {
  bytes: number;
  keys: number;
  revision: number;
};

/** The outcome of one operation of a batch. */
export type BatchOperationResult = {
  data: UniverseOperated;
  success: boolean;
} | {
  code: string;
  details: any;
  error: string;
  success: boolean;
};

/** What to do about a target that was missed. */
export type BenchmarkAdvice = {
  category: string;
  issue: string;
  priority: string;
  recommendation: string;
};

export type BenchmarkResults = {
  /** In milliseconds. */
  benchmarkDuration: number;
  /** From A, if all three targets are met, to D. */
  grade: string;
  machine: Machine;
  memoryEfficiency: SharingBenchmark;
  /** False in a debug build. */
  optimized: boolean;
  parallelizationGains: ParallelBenchmark;
  recommendations: BenchmarkAdvice[];
  systemStress: StressResult;
  throughputTest: ThroughputBenchmark;
  /** When it began, in milliseconds since the Unix epoch. */
  timestamp: number;
  trends: BenchmarkTrends;
  vstPerformance: CommitBenchmark;
};

/** The last ten runs against the ten before them: improving, stable, declining or insufficient-data. */
export type BenchmarkTrends = {
  memoryEfficiency: string;
  parallelization: string;
  throughput: string;
  vstLatency: string;
};

/** A line of the leaderboard. */
export type BoardEntry = {
  /** Its domain. */
  domain: string;
  /** The id of the algorithm. */
  id: string;
  /** The quality of the last run. */
  latestScore: number | null;
  /** Whether these numbers were measured here. Those of sample rows were not. */
  measured: boolean;
  /** Runs that are missing before it is ranked. */
  missingRuns: number;
  /** Its name. */
  name: string;
  /** Where a sample row comes from. */
  provenance: string | null;
  /** The best known solution divided by the median of those that were found, in percent. The mean over all instances. */
  quality: number | null;
  /** From 1; null without enough runs. */
  rank: number | null;
  /** How much sooner than the baseline it is as good; null if it never is. */
  speedup: number | null;
  /** Runs. */
  tests: number;
  /** The trend of its quality. */
  trend: Trend;
  /** What it is compared as. */
  type: AlgorithmType;
};

/** A persisted bucket, with the field names of existing servers. It refills at `rate_num / rate_den` tokens per second. */
export type BucketState = {
  /** The capacity. */
  capacity: number;
  /** When the tokens were counted, in milliseconds since the Unix epoch. */
  last_refill: number;
  /** Denominator of the rate. */
  rate_den: number;
  /** Numerator of the rate. */
  rate_num: number;
  /** Whole tokens. */
  tokens: number;
};

/** How much a run may do. It ends with whatever comes first. */
export type Budget = {
  /** Candidate solutions that may be evaluated; 0 is no limit. With this limit alone, the same seed gives the same result on every machine. */
  evaluations: number;
  /** Milliseconds. */
  timeMs: number;
};

export type ByteSize = string;

/** The protocol and the features of a server. */
export type Capabilities = {
  /** The features. */
  features: Features;
  /** The protocol. */
  protocol: ProtocolVersion;
};

/** The result of one category. */
export type CategoryResult = {
  /** Its name. */
  category: string;
  /** The questions without evidence, the first of each kind. */
  open: Question[];
  /** Questions for which there is evidence. */
  passed: number;
  /** All of its questions. */
  total: number;
  /** How much it counts. */
  weight: number;
};

/** The state of a circuit breaker. */
export type CircuitState = "closed" | "open" | "half-open";

/** The leader of a cluster. */
export type ClusterLeader = {
  /** Its address for other nodes. */
  address: string;
  /** Its id. */
  id: number;
  /** Whether it is the node that answers. */
  is_leader: boolean;
  /** Its name. */
  name: string;
};

/** A member of a cluster. */
export type ClusterPeer = {
  /** Its address for other nodes. */
  address: string;
  /** The address of its store's port; empty without one. */
  clients: string;
  /** Milliseconds since its last answer. Only the leader knows. */
  contact_ms: number | null;
  /** The options in which it differs from the node that answers; null if they were not compared. */
  differs_in: string[] | null;
  /** Its id. */
  id: number;
  /** Whether it is the leader. */
  leads: boolean;
  /** The last entry that it has. Only the leader knows. */
  match_index: number | null;
  /** Its name. */
  name: string;
  /** False for a learner. */
  votes: boolean;
};

/** The position of a snapshot. */
export type ClusterSnapshot = {
  /** The last entry in it. */
  index: number;
  /** The revision of the store in it. */
  revision: number;
  /** The term of that entry. */
  term: number;
};

/** A node, and what it knows of the others. */
export type ClusterStatus = {
  /** Whether this node waits for a snapshot, or lacks what was committed while it was away. */
  catching_up: boolean;
  /** The log positions of this node. */
  indices: LogIndices;
  /** The leader, if one is known. */
  leader: ClusterLeader | null;
  /** The protocol level that all nodes understand. */
  level: number;
  /** False on a leader that a majority has not answered lately. */
  majority: boolean;
  /** The node that answers. */
  node: NodeRole;
  /** All nodes, including this one. */
  peers: ClusterPeer[];
  /** The current snapshot of this node. */
  snapshot: ClusterSnapshot | null;
  /** How the nodes are connected. */
  tls: ClusterTlsStatus;
};

/** TLS between the nodes. */
export type ClusterTlsStatus = {
  /** Whether it is used. */
  enabled: boolean;
  /** Whether both sides show a certificate. */
  verify_peer: boolean;
};

/** A member of a project. */
export type Collaborator = {
  /** Its name. */
  name: string;
  /** What it may do. */
  role: ProjectRole;
  /** The id of the account. */
  userId: string;
};

/** A comment. */
export type Comment = {
  /** The text; empty if it was deleted. */
  content: string;
  /** When it was written. */
  createdAt: string;
  /** Whether it was deleted. Answers to it stay. */
  deleted: boolean;
  /** When it was last changed. */
  editedAt: string | null;
  /** Its id. */
  id: string;
  /** The name of its author. */
  name: string;
  /** The comment that it answers. */
  parentId: string | null;
  /** The project. */
  project: string;
  /** The users of each reaction. */
  reactions: Record<string, string[]>;
  /** Who has written it. */
  userId: string;
};

/** Latency percentiles in microseconds. */
export type CommitBenchmark = {
  cases: CommitLatency[];
  /** The maximum. */
  maxUs: number;
  /** The mean. */
  meanUs: number;
  /** The median. */
  p50Us: number;
  /** The 95th percentile. */
  p95Us: number;
  /** The 99th percentile. */
  p99Us: number;
  /** p50, p95 and p99. */
  recent: number[];
  /** The number of samples. */
  samples: number;
  status: string;
  targetUs: number;
  what: string;
};

/** What a commit adds to the previous one. */
export type CommitInsight = {
  /** The bytes of these nodes. */
  addedBytes: number;
  /** Tree nodes that the previous commit does not have. */
  addedObjects: number;
  /** The number of values, files and keys that differ. */
  changed: number;
  /** The bytes of values and files shared with the previous commit. */
  reusedBytes: number;
};

/** The result of one measurement. */
export type CommitLatency = {
  /** The number of files that change with each commit. */
  dirty: number;
  /** The number of files of 1 KiB. */
  files: number;
  /** The maximum. */
  maxUs: number;
  /** The mean. */
  meanUs: number;
  /** The median. */
  p50Us: number;
  /** The 95th percentile. */
  p95Us: number;
  /** The 99th percentile. */
  p99Us: number;
  /** The number of samples. */
  samples: number;
};

/** A comparison of two algorithms: the first minus the second, or divided by it. */
export type Comparison = {
  first: string;
  qualityDifference: number | null;
  second: string;
  speedupRatio: number | null;
  testsDifference: number;
  /** The better one by each number. */
  winners: Record<string, string>;
};

/** The confidence of a result. */
export type Confidence = "low" | "medium" | "high" | "very_high";

/** What has changed. */
export type ConfigApplied = {
  changes: OptionChange[];
  /** The number of the new version; null if nothing has changed. */
  version: number | null;
};

/** What would change. */
export type ConfigDiff = {
  changes: OptionChange[];
};

/** The versions of the running configuration, newest first. */
export type ConfigHistory = {
  versions: ConfigVersion[];
};

export type ConfigOptions = {
  options: OptionDescription[];
};

export type ConfigPurged = {
  /** How many versions were deleted. */
  deleted: number;
};

/** The configuration by section and option, as in a file. Secrets are shown as "***". */
export type ConfigSections = Record<string, Record<string, any>>;

/** A version of the running configuration. */
export type ConfigVersion = {
  /** When it took effect, in milliseconds since the Unix epoch. */
  at: number;
  /** What has changed since the version before. */
  changes: OptionChange[];
  /** How it came about: "start", "signal", "file", "apply" or "rollback". */
  source: string;
  /** Who has made it. */
  user?: string | null;
  /** All options that may change while the server runs. */
  values: Record<string, any>;
  /** Its number, counted from 1. */
  version: number;
};

/** The connection state in a token, with the spelling that existing clients read too. */
export type ConnectionState = {
  connectd: boolean;
  connected: boolean;
  lastConnected: number | null;
};

/** 100 universes by one request. */
export type CreationBenchmark = {
  p95Ms: number;
  spread: LatencySummary;
  status: string;
  targetMs: number;
};

/** The definition of a custom metric. */
export type CustomMetric = {
  /** For a histogram, the upper bounds of its buckets in ascending order; by default from 0.005 to 10. */
  buckets: number[];
  /** What it measures, with the unit. */
  help: string;
  /** The names of its labels. */
  labels: string[];
  /** Its name, such as `shop_orders_total`: letters, digits and underscores. */
  name: string;
  /** What it does with a value. */
  type: CustomMetricKind;
};

/** What a metric does with a value. */
export type CustomMetricKind = "counter" | "gauge" | "histogram";

export type Deleted = {
  deleted: boolean;
};

/** The result of a webhook delivery. */
export type Delivery = {
  /** When it was requested, or last tried. */
  at: string;
  /** Attempts so far. */
  attempts: number;
  /** What was sent. */
  body: string;
  /** Whether it was accepted: by a status from 200 to 299. */
  delivered: boolean;
  /** Why there was none, or why it is no longer sent. */
  error: string | null;
  /** The event. */
  event: string;
  /** Its id, as the receiver gets it. */
  id: string;
  /** The status of the last answer, if there was one. */
  status: number | null;
  /** Duration of the last attempt in milliseconds. */
  tookMs: number;
};

export type DemoScheduled = {
  scheduled: boolean;
};

export type DemoSent = {
  sent: boolean;
};

export type DemoSteps = {
  steps: number;
};

/** One differing path. */
export type DiffEntry = {
  /** The value in the second state. */
  after?: any;
  /** The value in the first state, if values are requested. Files and bytes are given as their size. */
  before?: any;
  /** The path: a JSON Pointer, the path of a file, or a KV key of the application. */
  path: string;
};

/** The number of differences. */
export type DiffStats = {
  /** Paths that exist only in the second state. */
  added: number;
  /** Paths whose values differ. */
  changed: number;
  /** Paths that exist only in the first state. */
  deleted: number;
  /** Whether the lists are incomplete. */
  truncated: boolean;
};

/** The measured algorithms of a domain. */
export type DomainStatistics = {
  /** Algorithms of the catalogue, also those that were never measured. */
  algorithmsCount: number;
  /** Their mean quality, in percent. */
  avgQuality: number | null;
  /** Their mean speed-up. */
  avgSpeedup: number | null;
  /** Instances and other known benchmarks. */
  benchmarksCount: number;
  /** Measured algorithms of each type. */
  coverage: Record<string, number>;
  /** The domain. */
  domain: string;
  /** Hypotheses that belong to no project. */
  hypothesesCount: number;
  /** The trend of the scores of hypotheses. */
  learningProgress: LearningProgress;
  /** The highest speed-up. */
  maxSpeedup: number | null;
  /** The lowest quality. */
  minQuality: number | null;
  /** The best measured quality, from 0 to 1. */
  stateOfArt: number | null;
  /** Algorithms that were measured. */
  totalAlgorithms: number;
};

/** A domain with its numbers. */
export type DomainSummary = {
  /** Algorithms of the catalogue, also those that were never measured. */
  algorithms: number;
  /** Instances that algorithms are measured on, and other known benchmarks. */
  benchmarks: number;
  /** What it is about. */
  description: string;
  /** When the domain was established. */
  establishedAt: string;
  /** The text that names it in requests. */
  id: string;
  /** Words that point to it. */
  keywords: string[];
  /** The mean score of examinations in each of the last seven weeks, from 0 to 1; the latest last. */
  learningCurve: (number | null)[];
  /** Its name. */
  name: string;
  /** Hypotheses that belong to no project. */
  recentHypotheses: number;
  /** The best measured quality, from 0 to 1. */
  stateOfArt: number | null;
};

/** The operation was successful. */
export type Done = {
  /** Always true. */
  ok: boolean;
};

export type Duration = string;

/** The encoding of a value. */
export type Encoding = "json" | "utf8" | "base64";

/** Whether the item existed and was ended. */
export type Ended = {
  ended: boolean;
};

/** The result of an examination. Scores are from 0 to 100; null where the strategy was not used. */
export type Examination = {
  /** The score of `analogical_falsification`. */
  analogicalScore: number | null;
  /** The score of `boundary_violation`. */
  boundaryScore: number | null;
  /** The combined confidence of all strategies. */
  confidence: Confidence;
  /** How long it took, in microseconds. */
  durationUs: number;
  /** The score of `empirical_counter_example`. */
  empiricalScore: number | null;
  /** What the evidence checklist says; null below depth 5. */
  interrogationResults: Interrogation | null;
  /** The score of `logical_contradiction`. */
  logicalScore: number | null;
  /** The score of `mechanism_implausibility`. */
  mechanismScore: number | null;
  /** How terms were found. */
  mode: Mode;
  /** The weighted mean of the five scores below. */
  overallScore: number;
  /** What plugins say about it. */
  plugins?: PluginReview[];
  /** Whether it is refuted: by a severe failure that is sure, or by three failures. */
  refuted: boolean;
  /** The science whose rules were used. */
  science: Science;
  /** The result of each strategy. */
  strategies: StrategyResult[];
  /** Strategies that it has passed. */
  strategiesPassed: number;
  /** 100 for what passes every strategy, less the weight of each failure. */
  strengthScore: number;
  /** When it was done. */
  validationTimestamp: string | null;
  /** What to do with it. */
  verdict: Verdict;
  /** The problems of all findings. */
  weaknesses: string[];
};

/** A comparison of two algorithms on an instance. */
export type Experiment = {
  /** The one that it is compared with. */
  against: string;
  /** The algorithm that is claimed to be better. */
  algorithm: string;
  /** What both solve. */
  instance: string;
};

/** Why a user may call a method, or not. */
export type Explanation = {
  /** Whether the user has the permission. */
  allowed: boolean;
  /** The grants that include it, each with its role; "anonymous" stands for what everyone has. */
  grantedBy: GrantedBy[];
  method: string;
  /** The required permission; null if none is. */
  permission: string | null;
  /** The explanation in words. */
  reason: string;
  /** The roles of the user. */
  roles: string[];
  user: string;
};

/** The status of an export. */
export type ExportStatus = "pending" | "completed" | "failed";

/** A recorded failure. */
export type Failure = {
  context: string;
  createdAt: string;
  createdBy: string | null;
  description: string;
  failureType: FailureKind;
  hypothesis: string;
  /** The id of a failure: fail_ and 32 hexadecimal digits */
  id: string;
  lessonsLearned: string[];
  /** The account that has created it; null if that was anonymous. */
  ownerId: string | null;
  preventionStrategies: string[];
  rootCauses: string[];
  severity: Severity;
  /** Equal for texts with the same words. */
  similarityHash: string;
};

/** What has failed. */
export type FailureKind = "hypothesis" | "experimental" | "computational" | "integration" | "theoretical";

/** How likely a hypothesis is to fail as others did. */
export type FailureRisk = "low" | "medium" | "high";

/** The features of a server. */
export type Features = {
  /** Binary messages. */
  binaryMessages: boolean;
  /** The codecs. */
  codecs: string[];
  /** Notifications in both directions. */
  notifications: boolean;
  /** Progress of requests. */
  progress: boolean;
  /** Messages with the field `peer` are forwarded to other sessions. */
  proxy: boolean;
  /** Sessions resume after a disconnect, by a state token. */
  stateRecovery: boolean;
};

/** A weakness that was found. */
export type Finding = {
  /** What is wrong. */
  problem: string;
  /** The words that caused it. */
  quotes: string[];
  /** What would answer it. */
  remedy: string;
  /** The name of the rule. */
  rule: string;
};

/** The result of comparing forks with deep copies of the same state. */
export type ForkResult = {
  /** The size of the state in bytes. */
  baseBytes: number;
  /** The number of deep copies. */
  copies: number;
  /** The time for one deep copy with one change, in microseconds. */
  copyUs: number;
  /** The time for one fork with one change, in microseconds. */
  forkUs: number;
  /** The number of forks. */
  forks: number;
  /** The time of a copy divided by that of a fork. */
  speedUp: number;
};

/** A grant that includes the permission, and the role that has it. */
export type GrantedBy = {
  /** The grant. */
  grant: string;
  /** The role. */
  role: string;
};

/** Headers to set and to remove. */
export type HeaderEdits = {
  /** Headers that are removed. */
  remove: string[];
  /** Headers and their values. They replace those with the same name. */
  set: Record<string, string>;
};

/** Active health checks: requests that the proxy sends by itself. */
export type HealthCheck = {
  /** A text that the first 64 KiB of the body must contain; "" allows any. */
  body: string;
  /** Failed checks in a row until it gets none. */
  down: number;
  /** The Host header; "" is the address of the backend. */
  host: string;
  /** Time between checks. While the state is changing, checks come every second. */
  interval: Duration;
  /** The path to request by GET; "" only opens a connection. */
  path: string;
  /** The statuses that count as healthy. */
  status: number[];
  /** How long a check may take. */
  timeout: Duration;
  /** Successful checks in a row until the backend gets requests again. */
  up: number;
};

/** A hypothesis. */
export type Hypothesis = {
  /** What it takes for granted. */
  assumptions: string[];
  /** Where it comes from, and where it holds. */
  context: string;
  /** When it was stated. */
  createdAt: string;
  /** Who has stated it. */
  createdBy: string | null;
  /** Its domain. */
  domain: string;
  /** Observations that support it. */
  evidence: string[];
  /** Its id. */
  id: string;
  /** Words that describe it. */
  keywords: string[];
  /** The account that has created it; null if that was anonymous. */
  ownerId: string | null;
  /** What must be observed if it is true. */
  predictions: string[];
  /** The project that it belongs to. Without one, every reader sees it. */
  project: string | null;
  /** The claim. */
  text: string;
  /** The result of its last examination. */
  validationResult: Examination | null;
};

/** An instance in a list. */
export type InstanceSummary = {
  /** The objective of the best known solution. */
  bestKnown: number | null;
  /** Its domain. */
  domain: string;
  /** A hash of its data. */
  hash: string;
  /** Whether it comes with the server. The leaderboard uses these. */
  isStandard: boolean;
  /** Its name. */
  name: string;
  /** The type of problem. */
  problem: ProblemKind;
  /** Facilities, cities, vertices or entries. */
  size: number;
};

/** The result of the checklist. */
export type Interrogation = {
  /** The result of each category. */
  categories: CategoryResult[];
  /** The kinds of evidence that are missing. */
  missing: string[];
  /** Whether it is at least 700. */
  passed: boolean;
  /** From 0 to 1000: the weighted share of questions with evidence. */
  score: number;
};

/** An invitation that waits for its answer. */
export type Invitation = {
  /** When it was made. It ends after 30 days. */
  at: string;
  /** The name of the inviter. */
  invitedBy: string;
  /** Its name. */
  name: string;
  /** The project. */
  project: string;
  /** The role that the member is going to have. */
  role: ProjectRole;
};

/** Somebody who is invited to a project, as the project remembers it. */
export type Invited = {
  /** The time. It ends after 30 days, and when the inviter may not change the members any more. */
  at: string;
  /** The name of the inviter. */
  invitedBy: string;
  /** The id of the member who invites; null for an administrator of the server. */
  inviterId: string | null;
  /** Its name. */
  name: string;
  /** The role that it is going to have. */
  role: ProjectRole;
  /** The id of the account. */
  userId: string;
};

/** A job. Times are in milliseconds since the Unix epoch, durations in seconds. */
export type Job = {
  attempts: number;
  backoff: JobBackoff;
  completedAt?: number | null;
  createdAt: number;
  createdBy?: string | null;
  dedupId?: string | null;
  error?: string | null;
  history: JobAttempt[];
  id: string;
  lastUpdated: number;
  /** Proves the lease; only in leases. */
  leaseToken?: string | null;
  leaseUntil?: number | null;
  /** What its handlers have logged, the oldest line first; not in lists. */
  log?: JobLogLine[];
  maxAttempts: number;
  payload?: any;
  /** The payload is too large for this answer. */
  payloadOmitted?: boolean | null;
  priority: number;
  progress?: JobProgress | null;
  result?: any;
  retention: number;
  runAt?: number | null;
  schedule?: string | null;
  sequence: number;
  status: Status;
  timeout?: number | null;
  /** The span of this attempt, as W3C Trace Context writes it, for the spans of the worker; only in leases. */
  traceparent?: string | null;
  /** What other systems have added to its trace; only in leases. */
  tracestate?: string | null;
  type: string;
  visibilityTimeout: number;
  workerId?: string | null;
};

/** An earlier attempt. */
export type JobAttempt = {
  attempt: number;
  endedAt: number;
  error?: string | null;
  outcome: string;
  startedAt: number;
  workerId: string;
};

/** Waits between attempts. */
export type JobBackoff = {
  initialMs: number;
  maxMs: number;
};

/** The number of jobs in each state. */
export type JobCounts = {
  /** Cancelled jobs. */
  cancelled: number;
  /** Jobs that wait for their `run_at`. */
  delayed: number;
  /** Jobs in the dead-letter queue. */
  dlq: number;
  /** Completed jobs that are still kept. */
  done: number;
  /** Jobs that have failed permanently. */
  failed: number;
  /** Jobs that are leased. */
  inProgress: number;
  /** Jobs that may be leased now. */
  ready: number;
};

/** A job that was enqueued, or the one that was there already. */
export type JobEnqueued = {
  duplicate: boolean;
  id: string;
  status: Status;
};

/** The result of one part of a batch. */
export type JobEnqueuedOrFailed = JobEnqueued | JobFailed;

/** A part of a batch that failed. */
export type JobFailed = {
  error: JobFailure;
};

/** Why one part of a batch failed. */
export type JobFailure = {
  code: string;
  details: any;
  message: string;
};

export type JobId = string;

/** The end of a renewed lease. */
export type JobLeaseUntil = {
  leaseUntil: number;
};

/** Leases. */
export type JobLeases = {
  jobs: Job[];
};

/** Jobs, newest first, without payloads and results. */
export type JobList = {
  cursor: string | null;
  jobs: Job[];
};

/** A line that the handler of a job has logged. */
export type JobLogLine = {
  /** When, in milliseconds since the Unix epoch. */
  at: number;
  /** The number of the attempt. */
  attempt: number;
  /** The text. */
  text: string;
};

/** The progress of a job. */
export type JobProgress = {
  /** The time of the report, in milliseconds since the Unix epoch. */
  at: number;
  /** The number of the attempt. */
  attempt: number;
  /** More data for programs. */
  data?: any;
  /** A text for people. */
  message?: string | null;
  /** Percent, from 0 to 100. */
  progress: number;
};

/** The progress or the log line was accepted. */
export type JobReportAccepted = {
  told: boolean;
};

/** A schedule. Times are in milliseconds since the Unix epoch. */
export type JobSchedule = {
  createdAt: number;
  createdBy?: string | null;
  cron: string;
  fired: number;
  lastAt?: number | null;
  maxAttempts?: number | null;
  missed: MissedRunPolicy;
  name: string;
  /** In lists: the next ten runs, the first one again. */
  next?: number[];
  nextAt: number | null;
  paused: boolean;
  payload: any;
  priority: number;
  timezone: string;
  type: string;
};

export type JobScheduleRemoved = {
  removed: boolean;
};

export type JobSchedules = {
  /** Where the next page begins; null at the end. */
  cursor: string | null;
  schedules: JobSchedule[];
};

/** The status of a job after an attempt. */
export type JobSettled = {
  /** The same request was made before. */
  repeated: boolean;
  /** When it runs again, if it does. */
  runAt: number | null;
  status: Status;
};

/** The result of one part of a batch. */
export type JobSettledOrFailed = JobSettled | JobFailed;

/** The queue. */
export type JobStats = {
  counts: JobCounts;
  /** Types that are paused. */
  paused: string[];
  types: Record<string, JobCounts>;
  workers: JobWorkerStatus[];
};

/** The status of a job. */
export type JobStatus = {
  status: Status;
};

/** Whether a job type is paused. */
export type JobTypePaused = {
  paused: boolean;
  type: string;
};

/** A worker that was registered. */
export type JobWorker = {
  /** Leases that it named as held and that have ended. */
  lost: string[];
  worker: string;
};

/** The status of a registered worker. */
export type JobWorkerStatus = {
  /** Whether it cannot be reached at the moment, so that it gets no leases. */
  away: boolean;
  /** How many leases it may hold. */
  concurrency: number;
  /** How many leases it holds. */
  running: number;
  /** The types that it accepts; an empty list means all types. */
  types: string[];
  /** Its name. */
  worker: string;
};

/** In the order of the request. */
export type JobsEnqueued = {
  jobs: JobEnqueuedOrFailed[];
};

export type JobsPurged = {
  purged: number;
};

export type JobsReplayed = {
  /** How many of the selected jobs could not be replayed. */
  left: number;
  /** Why, if any are left. */
  reason?: string | null;
  replayed: number;
};

/** How many leases a worker still holds. */
export type JobsRunning = {
  running: number;
};

/** In the order of the request. */
export type JobsSettled = {
  acks: JobSettledOrFailed[];
};

/** One of two results. */
export type KvCommit = KvCommitted | KvConflict;

/** A commit whose conditions held. */
export type KvCommitted = {
  committed: boolean;
  /** The result of each operation, in the order of the request. */
  results: any[];
  revision: number;
};

/** A commit that changed nothing, because a condition did not hold. */
export type KvConflict = {
  /** The index of the first check that failed. */
  check: number;
  committed: boolean;
  key: string;
  /** The version that the key has. */
  version: number;
};

/** A deletion. */
export type KvDeleted = {
  /** False if there was no such key, or a condition did not hold. */
  deleted: boolean;
  /** The version that the key has now; 0 if it does not exist. */
  version: number;
};

/** A key with its value. */
export type KvEntry = {
  encoding?: Encoding | null;
  key: string;
  /** The key in base64, if it is not text. */
  keyBase64?: string | null;
  /** The remaining time to live; missing if the key never expires. */
  ttlMs?: number | null;
  /** The value: any JSON, text, or base64, as `encoding` says. */
  value?: any;
  /** The value is too large for a message: get it by its key. */
  valueOmitted?: boolean | null;
  /** The revision of the last change of the key. */
  version: number;
};

/** A part of the names of keys. */
export type KvFolder = {
  /** Whether it is a whole key. */
  key: boolean;
  /** How many keys begin with it; null for a key, and for callers who may not read all of them. */
  keys: number | null;
  /** The name up to here. That of a folder ends with a colon. */
  name: string;
  /** The exact name in base64, if it is not valid UTF-8. */
  nameBase64: string | null;
};

/** The folders and keys below a prefix. */
export type KvFolders = {
  /** Where the next page begins; null at the end. */
  cursor: string | null;
  entries: KvFolder[];
};

/** A page of keys. */
export type KvPage = {
  /** Where the next page begins; null at the end. */
  cursor: string | null;
  entries: KvEntry[];
  /** The revision of the store that the page shows. */
  revision: number;
};

/** A sum. */
export type KvSum = {
  value: number;
};

/** The time to live of a key. */
export type KvTtl = {
  exists: boolean;
  /** Null if the key never expires. */
  ttlMs: number | null;
};

/** A watch that has begun. */
export type KvWatch = {
  cursor?: string | null;
  /** The first page of existing keys; missing if the watch resumes from a position. */
  entries?: KvEntry[] | null;
  /** Where it begins. Pass it as `from` to resume after a disconnect. */
  position: string;
  /** The number of the watch, as in its notifications. */
  watch: number;
};

/** A write. */
export type KvWritten = {
  /** False if a condition did not hold. */
  done: boolean;
  /** The version that the key has now. */
  version: number;
};

/** The round trips from a node to the others. */
export type LatencyReport = {
  /** All of them together. */
  aggregated: LatencyStatistics;
  /** How many of them are healthy. */
  health_summary: PeerHealthSummary;
  /** Each node that was asked, by name. */
  peers: Record<string, PeerLatency>;
};

/** The latest round trips, in milliseconds. Without samples the times are null. */
export type LatencyStatistics = {
  /** The mean. */
  avg: number | null;
  /** Those without an answer. */
  error_count: number;
  /** Their share, from 0 to 1. */
  error_rate: number;
  /** The latest. */
  last: number | null;
  /** The longest. */
  max: number | null;
  /** The shortest. */
  min: number | null;
  /** The median. */
  p50: number | null;
  /** The 90th percentile. */
  p90: number | null;
  /** The 99th percentile. */
  p99: number | null;
  /** All requests since the start or the last reset. */
  sample_count: number;
};

/** Latency percentiles in microseconds. */
export type LatencySummary = {
  /** The maximum. */
  maxUs: number;
  /** The mean. */
  meanUs: number;
  /** The median. */
  p50Us: number;
  /** The 95th percentile. */
  p95Us: number;
  /** The 99th percentile. */
  p99Us: number;
  /** The number of samples. */
  samples: number;
};

/** A leadership transfer. */
export type LeaderTransferred = {
  /** The name of the next leader. */
  leader: string | null;
};

/** The leaderboard of a domain, or of all. */
export type Leaderboard = {
  /** Whether it was made for an earlier request. */
  cached: boolean;
  /** The domain; null for all. */
  domain: string | null;
  /** The entries. */
  entries: BoardEntry[];
  /** When it was made. Each new run makes it anew. */
  made_at: string;
  /** All entries, also those that are not in this page. */
  total_entries: number;
  /** When a run was last added. */
  updated_at: string;
};

/** How the scores of examinations change. */
export type LearningProgress = {
  /** The mean score of this week, from 0 to 1. */
  current: number | null;
  /** The change of the mean score from the week before. */
  improvements: (number | null)[];
  /** The score that is aimed at. */
  target: number;
  /** Weeks, counted from 1; the last one is the current one. */
  weeks: number[];
};

export type LimitReset = {
  reset: boolean;
};

/** A topic in a list. */
export type ListedTopic = {
  /** Publications in the history. */
  history: number;
  /** The approximate size of the history in bytes. */
  historyBytes: number;
  /** The current position. */
  position: string;
  /** Present sessions, if the namespace has presence. */
  sessions?: number | null;
  /** Current subscribers, including those of matching patterns. */
  subscribers: number;
  /** The name. */
  topic: string;
  /** Present users, if the namespace has presence. */
  users?: number | null;
};

/** Positions in the Raft log. */
export type LogIndices = {
  /** The last entry that is in the store. */
  applied_index: number | null;
  /** The last entry that a majority has. */
  commit_index: number | null;
  /** The last entry. */
  last_log: number | null;
};

export type LogLine = {
  /** Counted from the start of the process. */
  number: number;
  /** The line: JSON or text, as telemetry.log_format says. */
  text: string;
};

export type LogLines = {
  lines: LogLine[];
};

/** The machine and the file system of a measurement; unknown values are null. */
export type Machine = {
  /** The processor architecture, such as x86_64. */
  architecture: string;
  /** The number of processors available to this process. */
  cores: number;
  /** The type of the file system that was measured, such as ext4. */
  fileSystem: string | null;
  /** The memory in bytes. */
  memoryBytes: number | null;
  /** The operating system, such as linux. */
  system: string;
};

/** What a plugin is, and what it may do. */
export type Manifest = {
  /** How long any other call may take, in milliseconds. */
  call_timeout_ms: number;
  /** How long it may take to decide about a command, in milliseconds. */
  decision_timeout_ms: number;
  /** What it does, in one sentence. */
  description: string;
  /** The events that it gets: "run.completed", "hypothesis.*" or "*". */
  events: string[];
  /** Whether commands are allowed while the plugin fails. By default they are refused. */
  fail_open: boolean;
  /** The formats that it exports reports to. */
  formats: PluginFormat[];
  /** The oldest version of Helios that it works with, such as "0.2.0". */
  min_helios_version: string | null;
  /** Its name: lower-case letters, digits, "-" and "_". */
  name: string;
  /** What it may do and see. It is not called for anything else. */
  permissions: Permission[];
  /** Plugins with a higher priority decide first; equal ones by name. */
  priority: number;
  /** Its settings, unless an administrator gives others. */
  settings: Record<string, any>;
  /** Its version. */
  version: string;
};

/** The caller. */
export type Me = {
  /** When the credential expires, in milliseconds since the Unix epoch; null is never. */
  expiresAt: number | null;
  permissions: string[];
  roles: string[];
  /** What an API key restricts them to; null without one. */
  scopes: string[] | null;
  userId: string;
  username: string;
};

export type MemorySharing = {
  /** The bytes that it shares with no other universe. */
  baseMemory: number;
  /** The shared part, from 0 to 1. */
  efficiency: number;
  /** excellent, good or poor. */
  rating: string;
  stateSize: number;
};

/** A method, as `system:methods` lists it. */
export type MethodEntry = {
  /** The JSON Schema of its answer. */
  answer?: any;
  /** What it does. */
  description: string;
  /** Repeating a call has no further effect. */
  idempotent: boolean;
  /** Its name. */
  name: string;
  /** It cannot be called over HTTP. */
  needsSession?: boolean | null;
  /** The permission that suffices for the caller's own data. */
  ownPermission?: string | null;
  /** The permission that callers need. */
  permission?: string | null;
  /** The JSON Schema of its parameters. */
  schema?: any;
  /** The time limit for an answer. */
  timeoutMs: number;
};

export type MethodList = {
  methods: MethodEntry[];
};

/** How many methods are provided. */
export type MethodsProvided = {
  provided: number;
};

export type MethodsWithdrawn = {
  withdrawn: number;
};

/** The custom metrics, ordered by name. */
export type MetricDefinitions = {
  metrics: CustomMetric[];
};

export type MetricsPage = {
  text: string;
};

/** When a run has found a better solution: for "how long until it was this good". */
export type Milestone = {
  /** The cost: lower is better. */
  cost: number;
  /** Microseconds since the beginning. */
  us: number;
};

/** What happens to runs that were missed because the server was down (misfire policy). */
export type MissedRunPolicy = "once" | "skip" | "all";

/** How terms are found in a claim. */
export type Mode = "strict" | "compat";

/** The examinations of a month. */
export type MonthlyReport = {
  /** Their mean overall score. */
  avgQuality: number | null;
  /** The month in UTC, such as "2026-12". */
  month: string;
  /** The hour of the day with the most examinations. */
  peakTime: number | null;
  /** The share with a score above 70. */
  successRate: number | null;
  /** Examinations. */
  totalValidations: number;
};

/** A new API key. */
export type NewApiKey = {
  /** Creation time. */
  createdAt: number;
  /** Expiry time; null is never. */
  expiresAt: number | null;
  /** Its id. */
  id: string;
  /** The secret. It is shown only here. */
  key: string;
  /** Its name, chosen by the owner. */
  name: string;
  /** Its scopes. */
  scopes: string[];
  /** Its owner. */
  userId: string;
};

/** A node that was invited. It joins by itself. */
export type NodeAdded = {
  /** Its name. */
  added: string;
  /** Its address for other nodes. */
  address: string;
};

/** A start, a crash or a change of role. */
export type NodeEvent = {
  /** When, in milliseconds since the Unix epoch. */
  at: number;
  /** The term of a new role. */
  term: number;
  /** started, crashed, or the new role. */
  type: string;
};

/** A learner that has become a voter. */
export type NodePromoted = {
  /** Its name. */
  node: string;
  /** Always true. */
  votes: boolean;
};

/** A node that was removed. */
export type NodeRemoved = {
  /** Its name. */
  removed: string;
};

/** A node and its role. */
export type NodeRole = {
  /** Its id, which no other node ever gets. */
  id: number;
  /** Its name. */
  name: string;
  /** leader, follower, candidate, learner or shutdown. */
  state: string;
  /** Its current term. */
  term: number;
};

/** One run of the process. Times are in milliseconds since the Unix epoch. */
export type NodeRun = {
  /** When it began. */
  began: number;
  /** When it was last known to run. */
  seen: number;
  /** Whether it ended with a graceful shutdown. */
  stopped: boolean;
};

/** A notification for a user. */
export type Notification = {
  /** The id of what it is about. */
  about: string;
  /** The time. */
  at: string;
  /** Its id. */
  id: string;
  /** The reason. */
  kind: NotificationKind;
  /** The project of a comment or a shared result; null for others. */
  project: string | null;
  /** What has happened. */
  text: string;
};

/** Why somebody is notified. */
export type NotificationKind = "project" | "invitation" | "result" | "comment";

export type OperationMetadata = {
  /** The number of operations of the universe so far. */
  operationIndex: number;
  /** When it ended, in milliseconds since the Unix epoch. */
  timestamp: number;
  universeId: string;
};

/** The operations of all universes. */
export type OperationSpeed = {
  meanOperationMs: number | null;
  /** excellent, good or poor. */
  rating: string | null;
};

/** What a model has answered, with who it was and when. */
export type Opinion = {
  /** When it has answered. */
  at: string;
  /** The name of the model. */
  model: string;
  /** Its answer. Nobody has checked it. */
  text: string;
};

/** An option with another value. Secrets are shown as "***". */
export type OptionChange = {
  /** The value after; null if it does not exist any more. */
  after: any;
  /** The value before; null if it did not exist. */
  before: any;
  /** Its key, such as `telemetry.log_level`. */
  key: string;
  /** Whether it needs a restart of the server. */
  restart: boolean;
};

/** An option of the running server. */
export type OptionDescription = {
  /** What it is for. */
  about: string;
  /** The value that it has without a configuration; null if it would not exist. */
  default: any;
  /** Its key, such as `telemetry.log_level`. */
  key: string;
  /** Whether it may change while the server runs. */
  live: boolean;
  /** Where the value comes from: "default", a file, an environment variable, a flag, or a change while the server runs. */
  source: string;
  /** Its value. Secrets are shown as "***". */
  value: any;
};

/** The same work done sequentially and in parallel. */
export type ParallelBenchmark = {
  /** The number of tasks at a time. */
  concurrency: number;
  /** The speed-up divided by the concurrency. */
  efficiency: number;
  forkSpeedUp: ForkResult;
  /** The parallel time in milliseconds. */
  parallelTime: number;
  /** The sequential time in milliseconds. */
  serialTime: number;
  /** Whether the sequential time is computed instead of measured, because the duration of a task is known. */
  serialTimeIsComputed: boolean;
  /** The sequential time divided by the parallel time. */
  speedup: number;
  /** The number of tasks. */
  tasks: number;
  /** Tasks that only wait. */
  waiting: ParallelResult;
  what: string;
};

/** The same work done sequentially and in parallel. */
export type ParallelResult = {
  /** The number of tasks at a time. */
  concurrency: number;
  /** The speed-up divided by the concurrency. */
  efficiency: number;
  /** The parallel time in milliseconds. */
  parallelTime: number;
  /** The sequential time in milliseconds. */
  serialTime: number;
  /** Whether the sequential time is computed instead of measured, because the duration of a task is known. */
  serialTimeIsComputed: boolean;
  /** The sequential time divided by the parallel time. */
  speedup: number;
  /** The number of tasks. */
  tasks: number;
};

/** The number of nodes by the health of their connection. */
export type PeerHealthSummary = {
  /** Those that answer. */
  healthy: number;
  /** The others. */
  unhealthy: number;
};

/** The round trips to one node. */
export type PeerLatency = {
  /** The mean. */
  avg: number | null;
  /** Whether it is reachable and has answered lately. */
  connection_healthy: boolean;
  /** Failures since its last answer. */
  consecutive_errors: number;
  /** Those without an answer. */
  error_count: number;
  /** Their share, from 0 to 1. */
  error_rate: number;
  /** The latest. */
  last: number | null;
  /** Its last answer, in seconds since the Unix epoch. */
  last_contact_unix: number | null;
  /** The longest. */
  max: number | null;
  /** The shortest. */
  min: number | null;
  /** The median. */
  p50: number | null;
  /** The 90th percentile. */
  p90: number | null;
  /** The 99th percentile. */
  p99: number | null;
  /** False after three failures in a row. */
  reachable: boolean;
  /** By kind: append_entries, request_vote, install_snapshot. */
  requests: Record<string, LatencyStatistics>;
  /** All requests since the start or the last reset. */
  sample_count: number;
};

/** The last second of the server. */
export type PerSecond = {
  deliveries: number;
  publications: number;
  requests: number;
  /** The mean, in milliseconds. */
  responseTime: number;
};

/** How long it took. */
export type Performance = {
  executionTime: string;
  executionTimeUs: number;
};

/** What a plugin may do and see. */
export type Permission = "commands" | "values" | "events" | "hypotheses" | "reports";

/** What a plugin has recorded, oldest first. */
export type PluginEntries = {
  entries: any[];
};

/** A weakness of a hypothesis that a plugin has found. */
export type PluginFinding = {
  /** What is wrong. */
  problem: string;
  /** The words that caused it. */
  quotes: string[];
  /** Whether the hypothesis is refuted by this alone. */
  refutes: boolean;
  /** What would answer it. */
  remedy: string;
};

/** A format of files that a plugin writes. */
export type PluginFormat = {
  /** The extension of its files, such as "bib". */
  extension: string;
  /** Its media type. */
  media_type: string;
  /** The name by which it is requested, such as "bibtex". */
  name: string;
};

export type PluginList = {
  plugins: PluginStatus[];
};

/** What a plugin says about a hypothesis. */
export type PluginReview = {
  /** Why it has not examined it. */
  error: string | null;
  /** What it has found. */
  findings: PluginFinding[];
  /** The plugin. */
  plugin: string;
};

/** Whether a plugin works. */
export type PluginState = "disabled" | "running" | "suspended" | "failed";

/** What the calls of a plugin have done. */
export type PluginStats = {
  /** The mean time of a call in microseconds. */
  averageUs: number;
  /** All calls. */
  calls: number;
  /** Events that it was too slow for. */
  droppedEvents: number;
  /** Calls that have failed. */
  failures: number;
  /** The last failure. */
  lastError: string | null;
  /** Commands that it has refused. */
  refused: number;
};

/** A plugin and its state. */
export type PluginStatus = {
  /** What it is and may do; null if its manifest cannot be read. */
  manifest: Manifest | null;
  /** Its name. */
  name: string;
  /** Where it comes from: `built-in`, `application` (compiled in) or `folder`. */
  origin: string;
  /** Why it does not work although it is enabled. */
  problem: string | null;
  /** The settings that an administrator has given. */
  settings: any;
  /** Whether it works. */
  state: PluginState;
  /** What its calls have done since the server was started. */
  stats: PluginStats;
};

export type Pong = {
  /** Milliseconds since the Unix epoch. */
  timestamp: number;
  /** Seconds. */
  uptime: number;
};

/** How many are present. */
export type PresenceCounts = {
  /** Sessions without a user. */
  anonymous: number;
  sessions: number;
  users: number;
  /** Grows with each change. */
  version: number;
};

/** The type of a problem. */
export type ProblemKind = "qap" | "tsp" | "clique" | "coloring" | "communities" | "partition" | "ranking" | "table";

export type ProcessorProfile = {
  /** The stacks that were met, each with the number of samples, as tools for flame graphs read them. */
  stacks: string;
};

/** What others know of a user. */
export type Profile = {
  /** Something about the user. */
  bio: string | null;
  /** When the profile was written first. */
  createdAt: string;
  /** What the user works on. */
  domains: string[];
  /** For the user and administrators alone; null for others. */
  email: string | null;
  /** The id of the account. */
  id: string;
  /** The name. */
  name: string;
  /** Users of one organization see each other's team projects. Only administrators set it. */
  organization: string;
  /** The address of a picture. */
  profileImage: string | null;
};

/** A project. */
export type Project = {
  /** The address of the owner; null for those who may not edit. */
  authorEmail: string | null;
  /** All members, the owner first. */
  collaborators: Collaborator[];
  /** When it was created. */
  createdAt: string;
  /** The account that has created it. */
  createdBy: string;
  /** What it is about. */
  description: string;
  /** Its newest hypotheses, at most 100. Only in the answer for one project. */
  hypotheses: string[];
  /** Its id. */
  id: string;
  /** For members who may edit; null for everybody else. */
  internalNotes: string | null;
  /** Who is invited; empty for those who may not change the members. */
  invitations: Invited[];
  /** Its name. */
  name: string;
  /** The owner's organization. */
  organization: string;
  /** The account that it belongs to. */
  ownerId: string;
  /** Shared results, the latest last. */
  results: SharedResult[];
  /** When it was last changed. */
  updatedAt: string;
  /** Who may read it besides its members. */
  visibility: Visibility;
};

/** A line in the activity of a project. It names what has changed, without its content. */
export type ProjectActivity = {
  /** What was done, such as "comment.create". */
  action: string;
  /** When it was. */
  at: string;
  /** The name of the user; null if it has none. */
  by: string | null;
  /** The id of what has changed. */
  target: string;
};

/** What a member may do. Each may do what those before it may. */
export type ProjectRole = "viewer" | "editor" | "admin" | "owner";

/** A hypothesis that could be stated. */
export type Proposal = {
  /** What it takes for granted. */
  assumptions: string[];
  /** The topic that it was made for, and how. */
  context: string;
  /** How the server can test it; null if it cannot. */
  experiment: Experiment | null;
  /** What must be observed if it is true. */
  predictions: string[];
  /** The claim. */
  text: string;
};

/** The protocol of a server. */
export type ProtocolVersion = {
  /** Its name. */
  name: string;
  /** The time of the server, in milliseconds since the Unix epoch. */
  timestamp: number;
  /** Its version. */
  version: string;
};

/** What the proxy has answered. */
export type ProxyAnswer = {
  /** The first 4 KiB of the body. */
  body: string;
  headers: Record<string, string>;
  /** The matching route; null if there is none. */
  route: string | null;
  status: number;
  tookMs: number;
};

/** All backends and routes, by id. */
export type ProxyConfig = {
  /** The servers that answer requests. */
  backends: Record<string, Backend>;
  /** Which requests go where. */
  routes: Record<string, Route>;
};

/** The state of all backends and routes. */
export type ProxyStatus = {
  /** The backends, by id. */
  backends: BackendStatus[];
  /** The routes, in the order in which they are tried. */
  routes: RouteStatus[];
};

/** A question, with the kind of evidence that it needs. */
export type Question = {
  /** The kind of evidence: "predictions", "controls" and so on. */
  needs: string;
  /** The question. */
  question: string;
};

/** An account that was registered. */
export type Registered = {
  userId: string;
  username: string;
};

export type ResearchActivity = {
  activity: ProjectActivity[];
  total: number;
};

/** An algorithm of the catalogue. Numbers that were not measured here are those of a sample row. */
export type ResearchAlgorithm = {
  /** quantum, materials, optimization, ml, nas, synthesis or graph */
  domain: string;
  id: string;
  measured: boolean;
  name: string;
  provenance: string | null;
  quality: number | null;
  speedup: number | null;
  tests: number;
  type: AlgorithmType;
};

/** An algorithm with what is known of it. */
export type ResearchAlgorithmDetails = {
  authors: string[];
  /** Whether its numbers were computed for an earlier request. */
  cached: boolean;
  /** The running time of one step. */
  complexity: string | null;
  description: string | null;
  /** quantum, materials, optimization, ml, nas, synthesis or graph */
  domain: string;
  id: string;
  /** When they were computed. Each new run computes them anew. */
  madeAt: string;
  measured: boolean;
  name: string;
  papers: string[];
  provenance: string | null;
  quality: number | null;
  /** What it solves. */
  solves: ProblemKind[];
  speedup: number | null;
  tests: number;
  type: AlgorithmType;
  /** The version that this server runs; null if it cannot run it. */
  version: number | null;
};

export type ResearchAlgorithms = {
  algorithms: ResearchAlgorithm[];
  total: number;
};

export type ResearchBenchmarkRequested = {
  jobs: string[];
};

export type ResearchComments = {
  comments: Comment[];
  total: number;
};

export type ResearchComparison = {
  algorithms: BoardEntry[];
  comparison: Comparison[];
};

export type ResearchDeliveries = {
  deliveries: Delivery[];
  total: number;
};

export type ResearchDismissed = {
  dismissed: number;
};

export type ResearchDomains = {
  domains: DomainSummary[];
};

/** A file. */
export type ResearchExport = {
  /** Its content in base64. */
  base64: string;
  mediaType: string;
  name: string;
};

export type ResearchExportFormats = {
  /** What the server compresses answers with. */
  compression: string;
  maxRecords: number;
  status: string;
  supportedFormats: string[];
};

export type ResearchExportPart = {
  /** Its content in base64. */
  base64: string;
};

export type ResearchFailures = {
  failures: Failure[];
  total: number;
};

export type ResearchHypotheses = {
  hypotheses: Hypothesis[];
  total: number;
};

export type ResearchInstances = {
  instances: InstanceSummary[];
};

export type ResearchInvitations = {
  invitations: Invitation[];
};

export type ResearchInvited = {
  /** The project that one is a member of now; null if one has declined. */
  project: Project | null;
};

/** New ones are also published on `topic`. */
export type ResearchNotifications = {
  notifications: Notification[];
  topic: string | null;
  total: number;
};

export type ResearchProjects = {
  projects: Project[];
  total: number;
};

export type ResearchProposals = {
  proposals: Proposal[];
  /** The same seed gives the same proposals. */
  seed: number;
};

/** The evidence checklist, by category. */
export type ResearchQuestions = {
  categories: Record<string, Question[]>;
};

export type ResearchRecommendations = {
  algorithms: BoardEntry[];
};

/** The id of the new delivery. */
export type ResearchRedelivery = {
  delivery: string;
};

/** The job that makes the runs; see `jobs:get`. */
export type ResearchRunRequested = {
  job: string;
};

export type ResearchRuns = {
  runs: Run[];
  total: number;
};

export type ResearchSelection = {
  algorithms: Selected[];
};

/** A file that is written in the background. */
export type ResearchStoredExport = {
  /** Its size. */
  bytes: number;
  /** Why it has failed. */
  error: string | null;
  /** When it is deleted. */
  expiresAt: string;
  /** Its id. */
  id: string;
  /** The secret that grants access to it: a part of the link. */
  key: string;
  /** Its media type. */
  mediaType: string | null;
  /** The name of the file; null until it is written. */
  name: string | null;
  /** How many parts it has. */
  parts: number;
  /** Its status. */
  status: ExportStatus;
  /** Where it can be downloaded without a login, until it expires. */
  url: string;
};

export type ResearchStudies = {
  studies: Study[];
  total: number;
};

export type ResearchWebhooks = {
  webhooks: Webhook[];
};

export type Revoked = {
  revoked: boolean;
};

/** A role, at `rbac:role:{name}`. */
export type Role = {
  /** What the role is for. */
  description: string;
  /** Its name. */
  name: string;
  /** Its grants, such as `kv:get` or `kv:*`. */
  permissions: string[];
};

export type Roles = {
  roles: Role[];
};

/** Which requests go to which backends. Of the routes that match a request, the one with the highest priority is taken; then the one with the most specific host, path and headers. */
export type Route = {
  /** How a backend is chosen. */
  algorithm: Algorithm;
  /** Address blocks that are allowed; an empty list allows all. */
  allow: string[];
  /** The ids of the backends. */
  backend_pool: string[];
  /** The largest request body; without it, `proxy.body_bytes_max`. */
  body_bytes_max: ByteSize | null;
  /** Whether text responses are compressed with gzip if the backend has not done it. */
  compress: boolean;
  /** Address blocks that are denied, also if they are allowed. */
  deny: string[];
  /** What "consistent-hash" goes by: "address", "path", "header:NAME" or "cookie:NAME". */
  hash_by: string;
  /** Headers that the request must have, with their values. */
  headers: Record<string, string>;
  /** The host: exact, `*.example.com` for all names below it, or "" for any. */
  host_match: string;
  /** Methods such as "GET"; an empty list allows any. */
  methods: string[];
  /** The path: exact, `/api/*` for /api and everything below it, or "" for any. */
  path_match: string;
  /** Routes with a higher priority are tried first. */
  priority: number;
  /** Rate limit for each client. */
  rate_limit: RouteLimit | null;
  /** Whether requests without TLS are redirected to https. */
  redirect_to_https: boolean;
  /** What replaces the matched prefix of the path, such as "/" or "/v2"; without it, the path stays. */
  replace_prefix: string | null;
  /** Changes to the headers of requests. */
  request_headers: HeaderEdits;
  /** Changes to the headers of responses. */
  response_headers: HeaderEdits;
  /** How long a backend may take until its response begins; without it, `proxy.response_timeout`. */
  response_timeout: Duration | null;
  /** Session affinity: the name of a cookie that keeps a client on its backend; "" is none. */
  sticky_cookie: string;
  /** How long a request may take in all; 0s is no limit. */
  timeout: Duration;
};

/** A rate limit for each client (token bucket). */
export type RouteLimit = {
  /** What identifies a client: "address" or "header:NAME". */
  by: string;
  /** Requests in each window. As many may come at once. */
  requests: number;
  /** The window. */
  window: Duration;
};

/** A page of routes, in the order in which they are tried. */
export type RoutePage = {
  routes: RouteRecord[];
  /** How many there are in all pages. */
  total: number;
};

/** A route with its id. */
export type RouteRecord = {
  /** How a backend is chosen. */
  algorithm: Algorithm;
  /** Address blocks that are allowed; an empty list allows all. */
  allow: string[];
  /** The ids of the backends. */
  backend_pool: string[];
  /** The largest request body; without it, `proxy.body_bytes_max`. */
  body_bytes_max: ByteSize | null;
  /** Whether text responses are compressed with gzip if the backend has not done it. */
  compress: boolean;
  /** Address blocks that are denied, also if they are allowed. */
  deny: string[];
  /** What "consistent-hash" goes by: "address", "path", "header:NAME" or "cookie:NAME". */
  hash_by: string;
  /** Headers that the request must have, with their values. */
  headers: Record<string, string>;
  /** The host: exact, `*.example.com` for all names below it, or "" for any. */
  host_match: string;
  id: string;
  /** Methods such as "GET"; an empty list allows any. */
  methods: string[];
  /** The path: exact, `/api/*` for /api and everything below it, or "" for any. */
  path_match: string;
  /** Routes with a higher priority are tried first. */
  priority: number;
  /** Rate limit for each client. */
  rate_limit: RouteLimit | null;
  /** Whether requests without TLS are redirected to https. */
  redirect_to_https: boolean;
  /** What replaces the matched prefix of the path, such as "/" or "/v2"; without it, the path stays. */
  replace_prefix: string | null;
  /** Changes to the headers of requests. */
  request_headers: HeaderEdits;
  /** Changes to the headers of responses. */
  response_headers: HeaderEdits;
  /** How long a backend may take until its response begins; without it, `proxy.response_timeout`. */
  response_timeout: Duration | null;
  /** Session affinity: the name of a cookie that keeps a client on its backend; "" is none. */
  sticky_cookie: string;
  /** How long a request may take in all; 0s is no limit. */
  timeout: Duration;
};

/** A route and its place in the order. */
export type RouteStatus = {
  /** Its backends that get requests. */
  available: string[];
  /** Its id. */
  id: string;
};

/** A run of an algorithm, as this server has measured it. */
export type Run = {
  /** The algorithm. */
  algorithm: string;
  /** When it ended. */
  at: string;
  /** The objective of the best known solution. */
  bestKnown: number | null;
  /** What the run was allowed to do. */
  budget: Budget;
  /** Who has requested it. */
  by: string | null;
  /** The domain of the instance. */
  domain: string;
  /** Candidate solutions that were evaluated. */
  evaluations: number;
  /** Its id. */
  id: string;
  /** The instance. */
  instance: string;
  /** A hash of the instance's data. */
  instanceHash: string;
  /** The machine that it was measured on. */
  machine: string;
  /** When the solution became better. */
  milestones: Milestone[];
  /** The objective of the solution, as the evaluator has computed it. */
  objective: number;
  /** The type of problem. */
  problem: ProblemKind;
  /** The seed of all random numbers. */
  seed: number;
  /** Milliseconds. */
  tookMs: number;
  /** The version of the algorithm. Older ones do not count in the leaderboard. */
  version: number;
};

/** The science whose rules apply to a claim. */
export type Science = "optimization" | "machine_learning" | "physics" | "chemistry" | "biology" | "mathematics" | "computer_science" | "general";

/** An algorithm that fits, with its score. */
export type Selected = {
  /** The algorithm. */
  algorithm: BoardEntry;
  /** From 0 to 1. */
  score: number;
};

/** What occupies the memory of the server, in bytes. */
export type ServerMemory = {
  /** What it may occupy. */
  available: number | null;
  /** What waits for clients that have lost their connection. */
  disconnectedClients: number;
  /** Histories of topics. */
  histories: number;
  /** Keys and values of the store. */
  keys: number;
  /** All that the process occupies; null where the system does not tell it. */
  resident: number | null;
  /** What waits for clients that read slowly. */
  slowClients: number;
  /** New objects of universes, and the cache of others. */
  universes: number;
};

/** The state of the server. */
export type ServerMetrics = {
  activeConnections: number;
  /** The mean, in milliseconds. */
  averageResponseTime: number;
  disconnectedSessions: number;
  perSecond: PerSecond;
  /** optimal, warning or degraded. */
  systemHealth: string;
  timestamp: number;
  topics: AllTopicCounts;
  totalOperations: number;
  totalRequests: number;
  universesCreated: number;
  /** Seconds. */
  uptime: number;
};

/** Whether all is well, and what the server holds. */
export type ServerStatus = {
  connections: number;
  /** Sessions that wait for their client. */
  disconnectedSessions: number;
  /** Free bytes on the disk of the data directory. */
  diskFree: number;
  /** Errors sent to clients since the start, by code. */
  errors: Record<string, number>;
  /** Milliseconds that 99 of 100 flushes to the disk did not exceed. */
  flushP99: number;
  /** Requests that are not answered yet. */
  inFlight: number;
  keys: number;
  /** When the last scheduled backup was made; null if there is no schedule, or none was made yet. */
  lastBackup: number | null;
  /** When the last snapshot was written, or the store was opened. */
  lastSnapshot: number;
  /** Bytes of memory that the process occupies; null where the system does not tell it. */
  memory: number | null;
  /** Why it does not. */
  problem: string | null;
  /** The number of the last commit. */
  revision: number;
  /** Clients that were disconnected because they read too slowly. */
  slowConsumers: number;
  /** Bytes of keys and values. */
  storeBytes: number;
  /** Seconds since the start. */
  uptime: number;
  version: string;
  /** Bytes that wait for connected clients. */
  waitingBytes: number;
  /** Whether the store accepts writes. */
  writable: boolean;
};

/** A service, for operators. */
export type Service = {
  /** What it does, in one sentence. */
  description: string;
  /** Whether a call may run again on another provider if the first one disconnects. */
  idempotent: boolean;
  /** Its name, such as "chat:send". */
  name: string;
  /** The permission that callers need. */
  permission: string | null;
  providers: ServiceProvider[];
  /** The JSON Schema of the parameters, which the server checks. */
  schema: any;
  /** The time limit for an answer, in milliseconds; at most an hour. */
  timeoutMs: number | null;
  /** Calls that wait for a free provider. */
  waiting: number;
};

/** A provider, for operators. */
export type ServiceProvider = {
  concurrency: number;
  connected: boolean;
  name: string | null;
  running: number;
  session: string;
};

/** The answer of `services:list`. */
export type Services = {
  services: Service[];
};

/** A request that is not answered yet. */
export type SessionCall = {
  id: string;
  method: string;
  /** Milliseconds since it began. */
  since: number;
};

/** A session, and what it does. */
export type SessionDetails = {
  /** Its requests that are not answered yet. */
  inFlight: number;
  /** Those of them that wait for something, the oldest first; at most 100. */
  running: SessionCall[];
  session: SessionEntry;
  /** The topics and patterns that it is subscribed to. */
  subscriptions: string[];
  /** The data that it has stored with `starling:set`. */
  values: Record<string, any>;
  /** Bytes that it has not read yet, or that wait until it is connected again. */
  waitingBytes: number;
};

export type SessionDisconnected = {
  disconnected: boolean;
  ended: boolean;
};

/** A session. */
export type SessionEntry = {
  address: string | null;
  connected: boolean;
  createdAt: number;
  id: string;
  /** The number of its subscriptions. */
  topics: number;
  userId: string | null;
  username: string | null;
};

export type SessionFrames = {
  watching: boolean;
};

export type SessionList = {
  cursor: string | null;
  sessions: SessionEntry[];
};

export type SessionSaved = {
  /** Whether the value is on disk: that needs a state token and sessions.durable. */
  saved: boolean;
};

/** A state token. */
export type SessionToken = {
  /** Seconds. */
  expiresIn: number;
  state: ConnectionState;
  token: string;
};

/** One value, or all. */
export type SessionValues = {
  /** Null if it does not exist. */
  value?: any;
  values?: Record<string, any> | null;
};

/** The severity of the failure. */
export type Severity = "critical" | "major" | "minor";

/** A result that was shared with the members. */
export type SharedResult = {
  /** The id of a run, a study or a hypothesis. */
  resultId: string;
  /** The time. */
  sharedAt: string;
  /** Who has shared it. */
  sharedBy: string;
};

export type SharingBenchmark = {
  cases: SharingResult[];
  ratio: number;
  what: string;
};

/** How much memory many forks share. */
export type SharingResult = {
  /** The fraction of values that each fork has changed. */
  divergence: number;
  /** The bytes that deep copies would take. */
  logicalBytes: number;
  /** Logical bytes divided by unique bytes. */
  ratio: number;
  /** The bytes of all distinct nodes. */
  uniqueBytes: number;
  /** The number of forks. */
  universes: number;
};

/** A failure that resembles a hypothesis. */
export type SimilarFailure = {
  /** The failure. */
  failure: Failure;
  /** From 0.3 to 1. */
  similarity: number;
};

/** Failures that resemble a hypothesis, the most similar one first. */
export type SimilarFailures = {
  /** At most five. */
  failures: SimilarFailure[];
  /** What was learned from them. */
  lessons: string[];
  /** How likely it is to fail in the same way. */
  risk: FailureRisk;
};

/** What happened to a snapshot. */
export type SnapshotEvent = {
  /** When, in milliseconds since the Unix epoch. */
  at: number;
  /** How long it took. */
  duration_ms: number;
  /** The last entry in it. */
  index: number | null;
  /** Its bytes. */
  size: number | null;
  /** The term of that entry. */
  term: number | null;
  /** created, received, restored or failed. */
  type: string;
};

/** The current snapshot of a node, and what happened since its start. */
export type SnapshotReport = {
  /** The time since it came into force. */
  age_seconds: number | null;
  /** Snapshots that this node has written. */
  created: number;
  /** Snapshots that could not be written or received. */
  failures: number;
  /** What happened, the newest first. */
  history: SnapshotEvent[];
  /** `{term}-{index}` of the current snapshot. */
  id: string | null;
  /** The last entry in it. */
  index: number | null;
  /** The size of the log since the snapshot. */
  log_bytes: number;
  /** The mean time to write one. */
  mean_duration_ms: number;
  /** Snapshots that another node has sent. */
  received: number;
  /** Snapshots that this node has started with. */
  restored: number;
  /** The revision of the store in it. */
  revision: number | null;
  /** Its bytes. */
  size: number | null;
  /** The term of that entry. */
  term: number | null;
  /** The size of the log at which the next one is taken. */
  threshold_bytes: number;
};

/** A snapshot that was taken. */
export type SnapshotTaken = {
  /** The revision of the store in it. */
  revision: number;
};

export type StateComplexity = {
  /** simple, moderate or complex. */
  complexity: string;
  depth: number;
  keys: number;
  /** Bytes of the state as JSON. */
  size: number;
};

/** Statistics that were reset. */
export type StatisticsReset = {
  /** latency, uptime or snapshots. */
  reset: string;
};

/** The status of a job. */
export type Status = "PENDING" | "IN_PROGRESS" | "DONE" | "FAILED" | "DLQ" | "CANCELLED";

/** A way to refute a hypothesis. */
export type Strategy = "logical_contradiction" | "empirical_counter_example" | "analogical_falsification" | "boundary_violation" | "mechanism_implausibility";

/** What a strategy has found. */
export type StrategyResult = {
  /** The confidence of that result. */
  confidence: Confidence;
  /** What it has found. */
  findings: Finding[];
  /** Whether it has found nothing. */
  passed: boolean;
  /** The severity: from 0 to 1. */
  severity: number;
  /** The strategy. */
  strategy: Strategy;
};

/** The result of a mixed workload. */
export type StressResult = {
  /** The duration in milliseconds. */
  duration: number;
  /** The number of universes that were forked, changed, merged and deleted. */
  forks: number;
  /** The number of operations on them. */
  operations: number;
};

/** A study. */
export type Study = {
  /** When it was requested. */
  createdAt: string;
  /** Who has requested it. */
  createdBy: string | null;
  /** Its domain. */
  domain: string;
  /** Why it has failed. */
  error: string | null;
  /** When it ended. */
  finishedAt: string | null;
  /** The hypotheses so far. */
  hypotheses: StudyHypothesis[];
  /** Its id. */
  id: string;
  /** The job that works on it. If that ends before the study does, the study has failed. */
  jobId: JobId | null;
  /** What was learned. */
  lessons: string[];
  /** How many hypotheses it examines. */
  numHypotheses: number;
  /** The account that has created it; null if that was anonymous. */
  ownerId: string | null;
  /** Whether it has a universe of its own. */
  ownsUniverse: boolean;
  /** From 0 to 100. */
  progress: number;
  /** The report in Markdown, at the end. */
  report: string | null;
  /** The experiments so far. */
  results: StudyResult[];
  /** When it began. */
  startedAt: string | null;
  /** Its status. */
  status: StudyStatus;
  /** What it is about. */
  topic: string;
  /** Its universe: each hypothesis is a branch, and those that an experiment supports are merged. */
  universe: string | null;
};

/** A hypothesis of a study, with what became of it. */
export type StudyHypothesis = {
  /** The experiment that tests it; null if there is none. */
  experiment: Experiment | null;
  /** The hypothesis. */
  id: string;
  /** The overall score of its examination. */
  score: number;
  /** Its claim. */
  text: string;
  /** Its branch of the study's universe. */
  universe: string | null;
  /** What the examination recommends. */
  verdict: Verdict;
};

/** The result of an experiment: two algorithms with the same seeds. */
export type StudyResult = {
  /** The hypothesis. */
  hypothesis: string;
  /** Runs in which it was worse. */
  losses: number;
  /** The median objective of the algorithm. */
  median: number;
  /** The median objective of the other one. */
  medianAgainst: number;
  /** How likely so many wins are by chance (sign test). */
  pValue: number;
  /** Whether the experiment supports the hypothesis: with a p-value below 0.05. */
  supported: boolean;
  /** Runs in which the algorithm was better than the other one. */
  wins: number;
};

/** The status of a study. */
export type StudyStatus = "queued" | "running" | "completed" | "failed" | "cancelled";

/** Topics on which events follow. */
export type SubscribedTopics = {
  topics: string[];
};

export type ThroughputBenchmark = {
  create100: CreationBenchmark;
  status: string;
  targetPerSecond: number;
  updates: ThroughputResult;
  what: string;
};

/** The result of measuring updates from concurrent callers. */
export type ThroughputResult = {
  /** The number of concurrent callers. */
  callers: number;
  /** The maximum. */
  maxUs: number;
  /** The mean. */
  meanUs: number;
  /** The number of acknowledged updates, which are on disk. */
  operations: number;
  /** Updates per second. */
  operationsPerSecond: number;
  /** The median. */
  p50Us: number;
  /** The 95th percentile. */
  p95Us: number;
  /** The 99th percentile. */
  p99Us: number;
  /** The number of samples. */
  samples: number;
};

/** The description of a key, without its secret. */
export type TokenKey = {
  /** Creation time, in milliseconds since the Unix epoch. */
  createdAt: number;
  /** Expiry time, in milliseconds since the Unix epoch; null for the current signing key. */
  endsAt: number | null;
  /** The key id (`kid`) in the header of a token. */
  kid: string;
  /** Whether it signs new tokens. */
  signs: boolean;
};

export type TokenKeys = {
  keys: TokenKey[];
};

export type TokenRotated = {
  key: TokenKey;
};

/** A login with its tokens. Lifetimes are in seconds. */
export type Tokens = {
  accessToken: string;
  expiresIn: number;
  refreshExpiresIn: number;
  refreshToken: string;
  roles: string[];
  userId: string;
  username: string;
};

/** Counters of one topic. */
export type TopicCounts = {
  /** Publications in the history. */
  history: number;
  /** The approximate size of the history in bytes. */
  historyBytes: number;
  /** The current position. */
  position: string;
  /** Present sessions, if the namespace has presence. */
  sessions?: number | null;
  /** Current subscribers, including those of matching patterns. */
  subscribers: number;
  /** Present users, if the namespace has presence. */
  users?: number | null;
};

/** Whether the subscription existed; for several topics, how many existed. */
export type TopicEnded = boolean | number;

/** A part of a history, oldest first. */
export type TopicHistory = {
  /** There are more: ask again with the position of the last one as `since`. */
  more?: boolean | null;
  /** The current position of the topic. */
  position: string;
  publications: TopicPublication[];
};

/** Topics, ordered by name. */
export type TopicList = {
  topics: ListedTopic[];
};

/** A member of a topic. */
export type TopicMember = {
  /** What the member says about itself. */
  about?: any;
  /** Whether the session is disconnected, if sessions are listed. */
  away?: boolean | null;
  /** The session id, if sessions are listed or the session is anonymous. */
  session?: string | null;
  /** The number of sessions of the user, if users are listed. */
  sessions?: number | null;
  /** When the session joined, in milliseconds since the Unix epoch, if sessions are listed. */
  since?: number | null;
  /** The user name. */
  user?: string | null;
};

/** A namespace of topics, and what its rules allow. */
export type TopicNamespaceInfo = {
  /** Whether histories are kept on the disk. */
  durable: boolean;
  /** Publications that a topic remembers. */
  history: number;
  /** Its name: the part of a topic before the colon. */
  name: string;
  /** Whether topics say who follows them. */
  presence: boolean;
};

/** Namespaces, ordered by name. */
export type TopicNamespaces = {
  namespaces: TopicNamespaceInfo[];
};

/** One page of the members. */
export type TopicPresence = {
  /** The number of sessions without a user. */
  anonymous: number;
  /** The cursor of the next page, if there is one. */
  cursor?: string | null;
  /** The members. */
  members: TopicMember[];
  /** The total number of sessions. */
  sessions: number;
  /** The total number of users. */
  users: number;
  /** The number of the last presence diff that the page reflects. */
  version: number;
};

/** A publication of a history. */
export type TopicPublication = {
  /** The time, in milliseconds since the Unix epoch. */
  at: number;
  /** The data as published, or null if the codec cannot represent it. */
  data: any;
  from?: TopicSender | null;
  position: string;
  tags?: Record<string, string> | null;
};

/** A publication that was sent. */
export type TopicPublished = {
  /** The number of subscribers that it was queued for. */
  delivered: number;
  position: string;
};

/** The publisher of a message. Set by the server, so that subscribers can trust it. */
export type TopicSender = {
  /** Its session id. */
  session?: string | null;
  /** Its user name. */
  user?: string | null;
};

export type TopicStats = TopicCounts | AllTopicCounts;

export type TopicSubscribe = TopicSubscription | TopicSubscriptions;

/** A subscription that has begun. */
export type TopicSubscription = {
  /** Where it begins. Pass it as `since` to resume after a disconnect. */
  position: string;
  /** Missing unless it was asked for; null if the namespace has no presence. */
  presence?: PresenceCounts | null;
  /** Why not all can be replayed: history_expired, other_history, position_ahead or pattern. */
  reason?: string | null;
  /** Whether everything since the given position follows; missing without one. */
  recovered?: boolean | null;
  /** How many publications are replayed. */
  replayed?: number | null;
  topic: string;
};

/** Several subscriptions, by topic. */
export type TopicSubscriptions = {
  subscriptions: Record<string, TopicSubscription>;
};

/** Subscriptions that have ended. */
export type TopicUnsubscribed = {
  ended: TopicEnded;
};

/** The trend of the quality of an algorithm, by its last two runs on one instance. */
export type Trend = "up" | "down" | "stable";

/** The examinations of a day. */
export type TrendDay = {
  /** The day in UTC, such as "2026-12-24". */
  day: string;
  /** Their mean overall score. */
  meanQuality: number | null;
  /** The duration that 95 % stay below, in milliseconds. */
  p95DurationMs: number | null;
  /** The share with a score above 70. */
  successRate: number | null;
  /** Examinations. */
  validations: number;
};

/** The examinations of the last days. */
export type Trends = {
  /** Each day, the latest last. */
  days: TrendDay[];
  /** How the mean quality changes each day (least squares); null with less than two days. */
  slope: number | null;
};

/** A universe, with the metadata of the application beside these members. In an answer without room for more it has only its id and name. */
export type Universe = {
  childrenCount?: number;
  commitId?: string;
  /** Whether everything is committed. */
  committed?: boolean;
  createdAt?: number;
  entries?: number;
  fileBytes?: number;
  id: string;
  keyBytes?: number;
  lastModified?: number;
  name: string | null;
  operations?: number;
  originId?: string;
  /** The universe that it was forked from. */
  parentId?: string | null;
  snapshotCount?: number;
  snapshotId?: string;
  /** Bytes of the state as JSON. */
  stateSize?: number;
  type?: string;
};

/** What was measured of a universe. Unknown values are null. */
export type UniverseAnalysis = {
  basic: UniverseBasics;
  health: UniverseHealth;
  performance: UniverseEfficiency;
  relationships: UniverseRelatives;
};

export type UniverseBasics = {
  /** The id that existing servers give to the same state. */
  compatId: string;
  createdAt: number;
  id: string;
  lastModified: number;
  name: string | null;
  snapshotCount: number;
  snapshotId: string;
  type: string;
};

/** Operations that were run in order. */
export type UniverseBatchDone = {
  batchId: string;
  operations: number;
  performance: Performance;
  results: BatchOperationResult[];
};

/** The last run of the benchmarks. */
export type UniverseBenchmark = BenchmarkResults | {
  grade: string;
};

/** The cache of the object store. */
export type UniverseCache = {
  bytes: number;
  evictions: number;
  hitRate: number | null;
  hits: number;
  items: number;
  misses: number;
};

/** A commit. */
export type UniverseCommit = {
  alias: string;
  author: string | null;
  automatic: boolean;
  commitId: string;
  createdAt: number;
  description: string | null;
  message: string;
  name: string | null;
  parents: string[];
  snapshotId: string;
  stateSize: number;
  tags: string[];
};

export type UniverseCommitted = {
  commitId: string;
  insight: CommitInsight;
  snapshotId: string;
};

/** The differences between two states. */
export type UniverseDiff = {
  /** Paths that exist only in the second state. */
  added: DiffEntry[];
  /** Paths whose values differ. */
  changed: DiffEntry[];
  /** Paths that exist only in the first state. */
  deleted: DiffEntry[];
  /** The number of differences of each kind, including those that are not listed. */
  stats: DiffStats;
};

/** The number of universes in each class. */
export type UniverseDistribution = {
  byAge: Record<string, number>;
  byComplexity: Record<string, number>;
  bySize: Record<string, number>;
  byType: Record<string, number>;
};

export type UniverseEfficiency = {
  accessPatterns: AccessPatterns;
  memoryEfficiency: MemorySharing;
  optimizationOpportunities: string[];
  stateComplexity: StateComplexity;
};

/** A file of a universe. */
export type UniverseFile = {
  /** The size in bytes. */
  bytes: number;
  /** Its path. */
  path: string;
};

/** A part of a file. */
export type UniverseFilePart = {
  /** Bytes that are not text. */
  base64?: string | null;
  /** The length of the whole file. */
  bytes: number;
  /** The hash of all files, as in `universe:files`. */
  filesId: string;
  /** Where the next part begins; null at the end. */
  next: number | null;
  path: string;
  text?: string | null;
};

export type UniverseFiles = {
  after: string | null;
  files: UniverseFile[];
  /** The hash of all files. Pages and parts belong together if it is the same. */
  filesId: string;
};

export type UniverseHealth = {
  integrity: UniverseIntegrity;
  performance: OperationSpeed;
  recommendations: string[];
};

/** Whether all objects of the state can be read and have their hashes. */
export type UniverseIntegrity = {
  healthy: boolean;
  issues: string[];
};

export type UniverseList = {
  cursor: string | null;
  total: number;
  universes: Universe[];
};

/** Commits, newest first. */
export type UniverseLog = {
  commits: UniverseCommit[];
  /** `from` of the next page; null at the end. */
  next: string | null;
};

/** The result of writing a state to disk. */
export type UniverseMaterialized = {
  /** The bytes of all files. */
  bytes: number;
  /** The number of files, including `state.json` if there is a JSON state. */
  files: number;
  /** The output directory. */
  outputDir: string;
  /** The id of the state. */
  snapshotId: string;
};

/** A merge. Into `main` it has only `changes`. */
export type UniverseMerged = {
  changes: number;
  commitId?: string | null;
  sizeChange?: number | null;
  snapshotId?: string | null;
};

/** The object store, which has the history. */
export type UniverseObjects = {
  count: number;
  fileBytes: number;
  written: number;
  writtenBytes: number;
};

/** An operation that was run. */
export type UniverseOperated = {
  metadata: OperationMetadata;
  operation: string;
  operationId: string;
  performance: Performance;
  /** Its shape depends on the operation. */
  result: any;
};

/** Related universes. Each list has at most 1,000. */
export type UniverseRelatives = {
  children: string[];
  childrenCount: number;
  descendants: string[];
  descendantsCount: number;
  parentId: string | null;
  siblings: string[];
};

export type UniverseRestored = {
  snapshotId: string;
};

/** A universe with its state. */
export type UniverseState = {
  children: string[];
  id: string;
  metadata: Universe;
  /** Any JSON; missing if it was not asked for. */
  state?: any;
};

/** What has happened to universes since the start of the server. Means are null before the first operation. */
export type UniverseStatistics = {
  batchOperations: number;
  bytesPerUniverse: number | null;
  cache: UniverseCache;
  commits: number;
  created: number;
  deleted: number;
  distribution: UniverseDistribution;
  failures: number;
  meanCreationMs: number | null;
  meanOperationMs: number | null;
  objects: UniverseObjects;
  operations: number;
  operationsPerSecond: number;
  /** Bytes of objects that are not in the object store yet. */
  overlayBytes: number;
  /** The most universes at one time. */
  peak: number;
  universes: number;
  universesMax: number;
  /** Operations that wait for the writer. */
  waiting: number;
};

export type UniverseTag = {
  commitId: string;
  name: string;
};

/** A tag that was set or deleted. */
export type UniverseTagged = {
  commitId?: string | null;
  deleted?: boolean | null;
  name?: string | null;
};

export type UniverseTags = {
  tags: UniverseTag[];
  /** How many there are in all pages. */
  total: number;
};

export type UniverseUpdated = {
  changes: number;
  /** Bytes of JSON. */
  sizeChange: number;
};

export type UniverseWritten = {
  changes: number;
};

export type UniversesDeleted = {
  /** The first 1,000 of them. */
  removed: string[];
  removedCount: number;
};

/** Universes that were made. */
export type UniversesMade = {
  performance: Performance;
  /** There are too many for one message: only ids and names. */
  shortened?: boolean | null;
  universes: Universe[];
};

/** The result of a garbage collection. */
export type UniversesSwept = {
  /** The bytes that they took on disk. */
  bytes: number;
  /** The number of remaining objects. */
  kept: number;
  /** The number of deleted objects: tree nodes and commits. */
  objects: number;
};

/** TLS to a backend. */
export type UpstreamTls = {
  /** PEM file with the certificate authority to trust; "" trusts those of the system. */
  ca: string;
  /** The name in its certificate; "" is the host of the address. */
  name: string;
};

/** The uptime history of a node. A session is one run of its process. */
export type UptimeReport = {
  /** The mean length of a run. */
  average_session_seconds: number;
  /** Runs that ended without a graceful shutdown. */
  crashes: number;
  /** The length of this run. */
  current_seconds: number;
  /** The terms in which it was a candidate. */
  elections: number;
  /** Starts, crashes and changes of role, the newest first. */
  events: NodeEvent[];
  /** The share of its uptime in which it led, from 0 to 1. */
  leadership_ratio: number;
  /** The longest run. */
  longest_session_seconds: number | null;
  /** The mean time between crashes. */
  mtbf_seconds: number;
  /** Starts after the first one. */
  restarts: number;
  /** The time in each role. */
  role_seconds: Record<string, number>;
  /** The runs, the newest first. */
  sessions: NodeRun[];
  /** The shortest run. */
  shortest_session_seconds: number | null;
  /** The terms in which it led. */
  terms_as_leader: number;
  /** The downtime between the runs. */
  total_downtime_seconds: number;
  /** The length of all runs. */
  total_uptime_seconds: number;
  /** The share of 24h, 7d, 30d and all in which it ran. */
  uptime_percentage: Record<string, number>;
};

/** A user, without secrets. */
export type User = {
  /** Creation time, in milliseconds since the Unix epoch. */
  createdAt: number;
  /** Whether the user cannot log in. */
  disabled: boolean;
  /** Its id. */
  id: string;
  /** Data of the application. */
  metadata: Record<string, any>;
  /** Its roles. */
  roles: string[];
  /** Its name. */
  username: string;
};

export type UserRoles = {
  roles: string[];
};

export type Users = {
  cursor: string | null;
  users: User[];
};

/** What to do with a hypothesis, by its strength. */
export type Verdict = "strong" | "minor_concerns" | "moderate_concerns" | "major_issues" | "reject";

/** Who may read a project without being a member. */
export type Visibility = "private" | "team" | "public";

/** A webhook. */
export type Webhook = {
  /** When it was created. */
  createdAt: string;
  /** Whether it is called. It ends after 20 failed deliveries in a row. */
  enabled: boolean;
  /** The events that it is called for. */
  events: string[];
  /** Failed deliveries in a row. */
  failures: number;
  /** Its id. */
  id: string;
  /** The API key that has created it, if any. It ends with that key. */
  keyId?: string | null;
  /** What signs the calls: "whsec_" and base64. Shown once, when it is created or replaced. */
  secret: string | null;
  /** The address that is called. */
  url: string;
  /** The account that it belongs to. */
  userId: string | null;
};
