//! The table of the built-in methods: name, parameters and answer. The compiler checks handlers and
//! callers against it.

use super::Signature;
use super::answers::*;
use super::params::*;
use accounts::{Role, UserSummary};
use cluster::reports::{
    ClusterStatus, LatencyReport, LeaderTransferred, NodeAdded, NodePromoted, NodeRemoved, SnapshotReport,
    SnapshotTaken, StatisticsReset, UptimeReport,
};
use hub::PresencePage;
use plugins::PluginStatus;
use proxy::{ProxyConfig, ProxyStatus};
use research::{
    Comment, DomainStatistics, DomainSummary, Examination, Hypothesis, InstanceSummary, Invitation,
    Leaderboard, MonthlyReport, NewFailure, NewHypothesis, NewInstance, NewStudy, Opinion, Profile,
    ProfileEdit, Project, ProjectEdit, RecordedFailure, Run, RunRequest, SimilarFailures, Study, Trends,
    Webhook,
};
use session::Capabilities;
use session::dispatch::BucketState;
use telemetry::CustomMetric;
use universes::{Diff, MaterializeResult, SweepResult};

signatures! {
    AUDIT_LIST = "audit:list": Option<AuditListParams> => AuditRecords;
    AUDIT_VERIFY = "audit:verify": Option<EmptyParams> => AuditVerified;

    AUTH_AUTHENTICATE = "auth:authenticate": AuthAuthenticateParams => Me;
    AUTH_CHANGE_PASSWORD = "auth:changePassword": AuthChangePasswordParams => Tokens;
    AUTH_CREATE_KEY = "auth:createKey": AuthCreateKeyParams => NewApiKey;
    AUTH_EXPLAIN = "auth:explain": AuthExplainParams => Explanation;
    AUTH_KEYS = "auth:keys": Option<EmptyParams> => ApiKeys;
    AUTH_LOGIN = "auth:login": Credentials => Tokens;
    AUTH_LOGOUT = "auth:logout": Option<EmptyParams> => Done;
    AUTH_LOGOUT_ALL = "auth:logoutAll": Option<EmptyParams> => Done;
    AUTH_ME = "auth:me": Option<EmptyParams> => Me;
    AUTH_REFRESH = "auth:refresh": AuthRefreshParams => Tokens;
    AUTH_REGISTER = "auth:register": Credentials => Registered;
    AUTH_REVOKE = "auth:revoke": AuthRevokeParams => Done;
    AUTH_REVOKE_KEY = "auth:revokeKey": AuthRevokeKeyParams => Revoked;
    AUTH_SETUP = "auth:setup": AuthSetupParams => Done;

    BACKUPS_CREATE = "backups:create": Option<EmptyParams> => BackupMade;
    BACKUPS_LIST = "backups:list": Option<PageParams> => BackupList;
    BACKUPS_VERIFY = "backups:verify": BackupsVerifyParams => BackupVerified;

    CLUSTER_ADD_NODE = "cluster:addNode": ClusterAddNodeParams => NodeAdded;
    CLUSTER_LATENCY = "cluster:latency": Option<AboutNode> => LatencyReport;
    CLUSTER_PROMOTE_NODE = "cluster:promoteNode": OneNode => NodePromoted;
    CLUSTER_REMOVE_NODE = "cluster:removeNode": OneNode => NodeRemoved;
    CLUSTER_RESET = "cluster:reset": ClusterResetParams => StatisticsReset;
    CLUSTER_SNAPSHOT = "cluster:snapshot": Option<AnyNode> => SnapshotTaken;
    CLUSTER_SNAPSHOTS = "cluster:snapshots": Option<AboutNode> => SnapshotReport;
    CLUSTER_STATUS = "cluster:status": Option<AboutNode> => ClusterStatus;
    CLUSTER_TRANSFER = "cluster:transfer": Option<AnyNode> => LeaderTransferred;
    CLUSTER_UPTIME = "cluster:uptime": Option<AboutNode> => UptimeReport;

    CONFIG_APPLY = "config:apply": Option<ConfigChange> => ConfigApplied;
    CONFIG_COMPARE = "config:compare": ConfigCompareParams => ConfigDiff;
    CONFIG_DIFF = "config:diff": Option<ConfigChange> => ConfigDiff;
    CONFIG_GET = "config:get": Option<EmptyParams> => ConfigSections;
    CONFIG_HISTORY = "config:history": Option<EmptyParams> => ConfigHistory;
    CONFIG_OPTIONS = "config:options": Option<EmptyParams> => ConfigOptions;
    CONFIG_PURGE = "config:purge": ConfigPurgeParams => ConfigPurged;
    CONFIG_ROLLBACK = "config:rollback": ConfigRollbackParams => ConfigApplied;

    JOBS_ACK = "jobs:ack": JobsAckParams => JobSettled;
    JOBS_ACK_EACH = "jobs:ackEach": JobsAckEachParams => JobsSettled;
    JOBS_CANCEL = "jobs:cancel": JobsCancelParams => JobStatus;
    JOBS_ENQUEUE = "jobs:enqueue": JobsEnqueueParams => JobEnqueued;
    JOBS_ENQUEUE_EACH = "jobs:enqueueEach": JobsEnqueueEachParams => JobsEnqueued;
    JOBS_EXTEND = "jobs:extend": JobsExtendParams => JobLeaseUntil;
    JOBS_GET = "jobs:get": OneJob => JobShape;
    JOBS_LEASE = "jobs:lease": JobsLeaseParams => JobLeases;
    JOBS_LIST = "jobs:list": Option<JobsListParams> => JobList;
    JOBS_LOG = "jobs:log": JobsLogParams => JobReportAccepted;
    JOBS_NACK = "jobs:nack": JobsNackParams => JobSettled;
    JOBS_PAUSE = "jobs:pause": JobsPauseParams => JobTypePaused;
    JOBS_PROGRESS = "jobs:progress": JobsProgressParams => JobReportAccepted;
    JOBS_PURGE = "jobs:purge": FinishedJobsParams => JobsPurged;
    JOBS_RELEASE = "jobs:release": HeldLease => JobSettled;
    JOBS_REPLAY = "jobs:replay": FinishedJobsParams => JobsReplayed;
    JOBS_REST = "jobs:rest": JobsRestParams => JobsRunning;
    JOBS_RETRY = "jobs:retry": OneJob => JobStatus;
    JOBS_SCHEDULE = "jobs:schedule": JobsScheduleParams => JobSchedule;
    JOBS_SCHEDULES = "jobs:schedules": Option<JobsSchedulesParams> => JobSchedules;
    JOBS_STATS = "jobs:stats": Option<EmptyParams> => JobStats;
    JOBS_UNSCHEDULE = "jobs:unschedule": JobsUnscheduleParams => JobScheduleRemoved;
    JOBS_WORK = "jobs:work": JobsWorkParams => JobWorker;

    KV_COMMIT = "kv:commit": KvCommitParams => KvCommit;
    KV_DELETE = "kv:delete": KvDeleteParams => KvDeleted;
    KV_FOLDERS = "kv:folders": KvFoldersParams => KvFolders;
    KV_GET = "kv:get": OneKey => Option<KvEntry>;
    KV_INCREMENT = "kv:increment": KvIncrementParams => KvSum;
    KV_SCAN = "kv:scan": KvScanParams => KvPage;
    KV_SET = "kv:set": KvSetParams => KvWritten;
    KV_TTL = "kv:ttl": OneKey => KvTtl;
    KV_UNWATCH = "kv:unwatch": KvUnwatchParams => Ended;
    KV_WATCH = "kv:watch": KvWatchParams => KvWatch;

    LIMITS_GET = "limits:get": LimitBucket => BucketState;
    LIMITS_RESET = "limits:reset": LimitBucket => LimitReset;

    LOGS_LIST = "logs:list": Option<LogsListParams> => LogLines;

    METRICS_DEFINE = "metrics:define": CustomMetric => Done;
    METRICS_DEFINITIONS = "metrics:definitions": Option<EmptyParams> => MetricDefinitions;
    METRICS_HISTORY = "metrics:history": Option<MetricsHistoryParams> => ActivityHistory;
    METRICS_RECORD = "metrics:record": MetricsRecordParams => Done;
    METRICS_REMOVE = "metrics:remove": MetricsRemoveParams => Done;
    METRICS_RESET = "metrics:reset": Option<MetricsResetParams> => Done;
    METRICS_SUBSCRIBE = "metrics:subscribe": Option<IgnoredParams> => ServerMetrics;
    METRICS_UNSUBSCRIBE = "metrics:unsubscribe": Option<IgnoredParams> => Ended;

    PLUGINS_GET = "plugins:get": PluginsGetParams => PluginStatus;
    PLUGINS_LIST = "plugins:list": Option<EmptyParams> => PluginList;
    PLUGINS_RECORDED = "plugins:recorded": PluginsRecordedParams => PluginEntries;
    PLUGINS_RELOAD = "plugins:reload": Option<EmptyParams> => PluginList;
    PLUGINS_SET = "plugins:set": PluginsSetParams => PluginStatus;
    PLUGINS_SET_EACH = "plugins:setEach": PluginsSetEachParams => PluginList;

    PROXY_BACKENDS = "proxy:backends": Option<PageParams> => BackendPage;
    PROXY_CONFIG = "proxy:config": Option<EmptyParams> => ProxyConfig;
    PROXY_DELETE_BACKEND = "proxy:deleteBackend": OneProxyRecord => Deleted;
    PROXY_DELETE_ROUTE = "proxy:deleteRoute": OneProxyRecord => Deleted;
    PROXY_DRAIN_BACKEND = "proxy:drainBackend": ProxyDrainBackendParams => BackendDraining;
    PROXY_GET_BACKEND = "proxy:getBackend": OneProxyRecord => BackendRecord;
    PROXY_GET_ROUTE = "proxy:getRoute": OneProxyRecord => RouteRecord;
    PROXY_ROUTES = "proxy:routes": Option<PageParams> => RoutePage;
    PROXY_SET_BACKEND = "proxy:setBackend": ProxySetBackendParams => BackendRecord;
    PROXY_SET_CONFIG = "proxy:setConfig": ProxySetConfigParams => ProxyConfig;
    PROXY_SET_ROUTE = "proxy:setRoute": ProxySetRouteParams => RouteRecord;
    PROXY_STATUS = "proxy:status": Option<EmptyParams> => ProxyStatus;
    PROXY_TRY = "proxy:try": ProxyTryParams => ProxyAnswer;

    RESEARCH_ACTIVITY = "research:activity": ProjectPageParams => ResearchActivity;
    RESEARCH_ADD_INSTANCE = "research:addInstance": NewInstance => InstanceSummary;
    RESEARCH_ALGORITHM = "research:algorithm": ResearchAlgorithmParams => ResearchAlgorithmDetails;
    RESEARCH_ALGORITHMS = "research:algorithms": Option<ResearchAlgorithmsParams> => ResearchAlgorithms;
    RESEARCH_ANSWER_INVITATION = "research:answerInvitation":
        ResearchAnswerInvitationParams => ResearchInvited;
    RESEARCH_BENCHMARK = "research:benchmark": OneDomain => ResearchBenchmarkRequested;
    RESEARCH_CANCEL_STUDY = "research:cancelStudy": OneStudy => Study;
    RESEARCH_COMMENT = "research:comment": ResearchCommentParams => Comment;
    RESEARCH_COMMENTS = "research:comments": ProjectPageParams => ResearchComments;
    RESEARCH_COMPARE = "research:compare": ResearchCompareParams => ResearchComparison;
    RESEARCH_CREATE_HYPOTHESIS = "research:createHypothesis": NewHypothesis => Hypothesis;
    RESEARCH_CREATE_PROJECT = "research:createProject": ProjectEdit => Project;
    RESEARCH_CREATE_WEBHOOK = "research:createWebhook": ResearchCreateWebhookParams => Webhook;
    RESEARCH_DELETE_COMMENT = "research:deleteComment": ResearchDeleteCommentParams => Comment;
    RESEARCH_DELETE_FAILURE = "research:deleteFailure": ResearchDeleteFailureParams => Done;
    RESEARCH_DELETE_HYPOTHESIS = "research:deleteHypothesis": OneHypothesis => Done;
    RESEARCH_DELETE_PROJECT = "research:deleteProject": OneProject => Done;
    RESEARCH_DELETE_STUDY = "research:deleteStudy": OneStudy => Done;
    RESEARCH_DELETE_WEBHOOK = "research:deleteWebhook": ResearchDeleteWebhookParams => Done;
    RESEARCH_DELIVERIES = "research:deliveries": ResearchDeliveriesParams => ResearchDeliveries;
    RESEARCH_DISMISS = "research:dismiss": ResearchDismissParams => ResearchDismissed;
    RESEARCH_DOMAIN = "research:domain": OneDomain => DomainSummary;
    RESEARCH_DOMAINS = "research:domains": Option<EmptyParams> => ResearchDomains;
    RESEARCH_EDIT_COMMENT = "research:editComment": ResearchEditCommentParams => Comment;
    RESEARCH_EXAMINE = "research:examine": ResearchExamineParams => Hypothesis;
    RESEARCH_EXPORT = "research:export": ExportParams => ResearchExport;
    RESEARCH_EXPORT_FORMATS = "research:exportFormats": Option<EmptyParams> => ResearchExportFormats;
    RESEARCH_EXPORT_PART = "research:exportPart": ResearchExportPartParams => ResearchExportPart;
    RESEARCH_EXPORT_STATUS = "research:exportStatus": ResearchExportStatusParams => ResearchStoredExport;
    RESEARCH_FAILURES = "research:failures": Option<ResearchPageParams> => ResearchFailures;
    RESEARCH_GENERATE = "research:generate": ResearchGenerateParams => ResearchProposals;
    RESEARCH_GET_RUN = "research:getRun": ResearchGetRunParams => Run;
    RESEARCH_HYPOTHESES = "research:hypotheses": Option<ResearchHypothesesParams> => ResearchHypotheses;
    RESEARCH_HYPOTHESIS = "research:hypothesis": OneHypothesis => Hypothesis;
    RESEARCH_INSTANCES = "research:instances": Option<EmptyParams> => ResearchInstances;
    RESEARCH_INVITATIONS = "research:invitations": Option<EmptyParams> => ResearchInvitations;
    RESEARCH_INVITE = "research:invite": MemberParams => Invitation;
    RESEARCH_LEADERBOARD = "research:leaderboard": Option<ResearchLeaderboardParams> => Leaderboard;
    RESEARCH_MONTHLY = "research:monthly": Option<ResearchMonthlyParams> => MonthlyReport;
    RESEARCH_NOTIFICATIONS = "research:notifications": Option<ResearchPageParams> => ResearchNotifications;
    RESEARCH_OPINION = "research:opinion": OneHypothesis => Opinion;
    RESEARCH_PROFILE = "research:profile": Option<ResearchProfileParams> => Profile;
    RESEARCH_PROJECT = "research:project": OneProject => Project;
    RESEARCH_PROJECTS = "research:projects": Option<ResearchPageParams> => ResearchProjects;
    RESEARCH_QUESTIONS = "research:questions": Option<EmptyParams> => ResearchQuestions;
    RESEARCH_REACT = "research:react": ResearchReactParams => Comment;
    RESEARCH_RECOMMENDATIONS = "research:recommendations": Option<EmptyParams> => ResearchRecommendations;
    RESEARCH_RECORD_FAILURE = "research:recordFailure": NewFailure => RecordedFailure;
    RESEARCH_REDELIVER = "research:redeliver": ResearchRedeliverParams => ResearchRedelivery;
    RESEARCH_REMOVE_INSTANCE = "research:removeInstance": ResearchRemoveInstanceParams => Done;
    RESEARCH_REMOVE_MEMBER = "research:removeMember": ResearchRemoveMemberParams => Project;
    RESEARCH_RUN = "research:run": RunRequest => ResearchRunRequested;
    RESEARCH_RUNS = "research:runs": Option<ResearchRunsParams> => ResearchRuns;
    RESEARCH_SELECT = "research:select": ResearchSelectParams => ResearchSelection;
    RESEARCH_SET_MEMBER = "research:setMember": MemberParams => Project;
    RESEARCH_SHARE = "research:share": ResearchShareParams => Project;
    RESEARCH_SIMILAR_FAILURES = "research:similarFailures": NewFailure => SimilarFailures;
    RESEARCH_START_EXPORT = "research:startExport": ExportParams => ResearchStoredExport;
    RESEARCH_START_STUDY = "research:startStudy": NewStudy => Study;
    RESEARCH_STATISTICS = "research:statistics": OneDomain => DomainStatistics;
    RESEARCH_STUDIES = "research:studies": Option<ResearchPageParams> => ResearchStudies;
    RESEARCH_STUDY = "research:study": OneStudy => Study;
    RESEARCH_TRENDS = "research:trends": Option<ResearchTrendsParams> => Trends;
    RESEARCH_UPDATE_PROFILE = "research:updateProfile": ProfileEdit => Profile;
    RESEARCH_UPDATE_PROJECT = "research:updateProject": ResearchUpdateProjectParams => Project;
    RESEARCH_UPDATE_WEBHOOK = "research:updateWebhook": ResearchUpdateWebhookParams => Webhook;
    RESEARCH_VALIDATE = "research:validate": ResearchValidateParams => Examination;
    RESEARCH_WEBHOOKS = "research:webhooks": Option<EmptyParams> => ResearchWebhooks;

    ROLES_DELETE = "roles:delete": OneRole => Deleted;
    ROLES_GET = "roles:get": OneRole => Role;
    ROLES_LIST = "roles:list": Option<EmptyParams> => Roles;
    ROLES_SET = "roles:set": RolesSetParams => Role;

    SERVICES_LIST = "services:list": Option<EmptyParams> => Services;
    SERVICES_PROVIDE = "services:provide": ServicesProvideParams => MethodsProvided;
    SERVICES_WITHDRAW = "services:withdraw": ServicesWithdrawParams => MethodsWithdrawn;

    SESSIONS_DISCONNECT = "sessions:disconnect": SessionsDisconnectParams => SessionDisconnected;
    SESSIONS_END_FRAMES = "sessions:endFrames": Option<EmptyParams> => Ended;
    SESSIONS_FRAMES = "sessions:frames": SessionsFramesParams => SessionFrames;
    SESSIONS_GET = "sessions:get": SessionsGetParams => SessionDetails;
    SESSIONS_LIST = "sessions:list": Option<SessionsListParams> => SessionList;
    SESSIONS_NOTIFY = "sessions:notify": SessionsNotifyParams => Done;

    STARLING_END = "starling:end": AnyParams => Ended;
    STARLING_GET = "starling:get": Option<StarlingGetParams> => SessionValues;
    STARLING_GET_TOKEN = "starling:getToken": StarlingStateParams => SessionToken;
    STARLING_SET = "starling:set": StarlingSetParams => SessionSaved;
    STARLING_STATE = "starling:state": StarlingStateParams => SessionToken;

    SYSTEM_CAPABILITIES = "system:capabilities": AnyParams => Capabilities;
    SYSTEM_MEMORY = "system:memory": Option<EmptyParams> => ServerMemory;
    SYSTEM_METHODS = "system:methods": AnyParams => MethodList;
    SYSTEM_METRICS = "system:metrics": Option<EmptyParams> => MetricsPage;
    SYSTEM_PING = "system:ping": AnyParams => Pong;
    SYSTEM_PROFILE = "system:profile": Option<SystemProfileParams> => ProcessorProfile;
    SYSTEM_STATUS = "system:status": Option<EmptyParams> => ServerStatus;

    TOKEN_KEYS = "token:keys": Option<EmptyParams> => TokenKeys;
    TOKEN_REVOKE_KEYS = "token:revokeKeys": Option<EmptyParams> => TokenRotated;
    TOKEN_ROTATE = "token:rotate": Option<EmptyParams> => TokenRotated;

    TOPIC_HISTORY = "topic:history": TopicHistoryParams => TopicHistory;
    TOPIC_LIST = "topic:list": TopicListParams => TopicList;
    TOPIC_NAMESPACES = "topic:namespaces": Option<EmptyParams> => TopicNamespaces;
    TOPIC_PRESENCE = "topic:presence": TopicPresenceParams => PresencePage;
    TOPIC_PUBLISH = "topic:publish": TopicPublishParams => TopicPublished;
    TOPIC_STATS = "topic:stats": Option<TopicStatsParams> => TopicStats;
    TOPIC_SUBSCRIBE = "topic:subscribe": TopicSubscribeParams => TopicSubscribe;
    TOPIC_UNSUBSCRIBE = "topic:unsubscribe": TopicUnsubscribeParams => TopicUnsubscribed;

    UNIVERSE_ANALYZE = "universe:analyze": UniverseAnalyzeParams => UniverseAnalysis;
    UNIVERSE_BATCH = "universe:batch": UniverseBatchParams => UniverseBatchDone;
    UNIVERSE_BENCHMARK = "universe:benchmark": Option<UniverseBenchmarkParams> => UniverseBenchmark;
    UNIVERSE_COMMIT = "universe:commit": UniverseCommitParams => UniverseCommitted;
    UNIVERSE_CREATE = "universe:create": UniverseCreateParams => UniversesMade;
    UNIVERSE_DELETE = "universe:delete": UniverseDeleteParams => UniversesDeleted;
    UNIVERSE_DIFF = "universe:diff": UniverseDiffParams => Diff;
    UNIVERSE_FILES = "universe:files": UniverseFilesParams => UniverseFiles;
    UNIVERSE_FORK = "universe:fork": UniverseForkParams => UniversesMade;
    UNIVERSE_GC = "universe:gc": Option<UniverseGcParams> => SweepResult;
    UNIVERSE_GET = "universe:get": UniverseGetParams => UniverseState;
    UNIVERSE_LIST = "universe:list": UniverseListParams => UniverseList;
    UNIVERSE_LOG = "universe:log": UniverseLogParams => UniverseLog;
    UNIVERSE_MATERIALIZE = "universe:materialize": UniverseMaterializeParams => MaterializeResult;
    UNIVERSE_MERGE = "universe:merge": UniverseMergeParams => UniverseMerged;
    UNIVERSE_OPERATE = "universe:operate": UniverseOperateParams => UniverseOperated;
    UNIVERSE_READ = "universe:read": UniverseReadParams => UniverseFilePart;
    UNIVERSE_RESTORE = "universe:restore": UniverseRestoreParams => UniverseRestored;
    UNIVERSE_STATS = "universe:stats": Option<IgnoredParams> => UniverseStatistics;
    UNIVERSE_TAG = "universe:tag": UniverseTagParams => UniverseTagged;
    UNIVERSE_TAGS = "universe:tags": Option<UniverseTagsParams> => UniverseTags;
    UNIVERSE_UPDATE = "universe:update": UniverseUpdateParams => UniverseUpdated;
    UNIVERSE_WRITE = "universe:write": UniverseWriteParams => UniverseWritten;

    UNIVERSES_SUBSCRIBE = "universes:subscribe": Option<UniverseEventsParams> => SubscribedTopics;
    UNIVERSES_UNSUBSCRIBE = "universes:unsubscribe": Option<UniverseEventsParams> => Ended;

    USERS_ASSIGN_ROLE = "users:assignRole": UserAndRole => UserRoles;
    USERS_CREATE = "users:create": UsersCreateParams => UserSummary;
    USERS_DELETE = "users:delete": OneUser => Deleted;
    USERS_DISABLE = "users:disable": OneUser => UserSummary;
    USERS_ENABLE = "users:enable": OneUser => UserSummary;
    USERS_GET = "users:get": OneUser => UserSummary;
    USERS_KEYS = "users:keys": OneUser => ApiKeys;
    USERS_LIST = "users:list": Option<UsersListParams> => Users;
    USERS_LOGOUT = "users:logout": OneUser => Done;
    USERS_REVOKE_KEY = "users:revokeKey": UsersRevokeKeyParams => Revoked;
    USERS_REVOKE_TOKEN = "users:revokeToken": UsersRevokeTokenParams => Done;
    USERS_SET_PASSWORD = "users:setPassword": UsersSetPasswordParams => UserSummary;
    USERS_UNASSIGN_ROLE = "users:unassignRole": UserAndRole => UserRoles;
    USERS_UPDATE = "users:update": UsersUpdateParams => UserSummary;
}
