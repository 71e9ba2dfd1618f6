import java.sql.*;
import java.util.*;
import java.util.concurrent.*;
import org.quartz.*;
import org.quartz.impl.StdSchedulerFactory;
import org.quartz.impl.matchers.GroupMatcher;

/** Quartz: three schedulers of one cluster share the triggers. Each fires once, and a job with state never overlaps itself. */
public class QuartzJobs {
    static final int TRIGGERS = 12, COUNTS = 6;
    static final Queue<String> fired = new ConcurrentLinkedQueue<>();

    public static class Mail implements Job {
        public void execute(JobExecutionContext context) {
            fired.add(context.getMergedJobDataMap().getString("to"));
        }
    }

    @DisallowConcurrentExecution
    @PersistJobDataAfterExecution
    public static class Count implements Job {
        public void execute(JobExecutionContext context) {
            JobDataMap state = context.getJobDetail().getJobDataMap();
            state.put("count", state.getInt("count") + 1);
        }
    }

    static Scheduler scheduler(String url, int number) throws Exception {
        Properties settings = new Properties();
        Map.of("scheduler.instanceName", "shop", "scheduler.instanceId", "node" + number, "scheduler.idleWaitTime", "1000",
               "threadPool.threadCount", "2", "jobStore.class", "org.quartz.impl.jdbcjobstore.JobStoreTX",
               "jobStore.driverDelegateClass", "org.quartz.impl.jdbcjobstore.PostgreSQLDelegate",
               "jobStore.isClustered", "true", "jobStore.dataSource", "db" + number)
            .forEach((name, value) -> settings.put("org.quartz." + name, value));
        Map.of("provider", "hikaricp", "driver", "org.postgresql.Driver", "URL", url, "maxConnections", "4")
            .forEach((name, value) -> settings.put("org.quartz.dataSource.db" + number + "." + name, value));
        Scheduler scheduler = new StdSchedulerFactory(settings).getScheduler();
        // Otherwise the factory returns this scheduler again, since all of a cluster have one name.
        org.quartz.impl.SchedulerRepository.getInstance().remove("shop");
        return scheduler;
    }

    public static void main(String[] arguments) throws Exception {
        try (Connection connection = DriverManager.getConnection(arguments[0])) {
            byte[] tables = Job.class.getResourceAsStream("impl/jdbcjobstore/tables_postgres.sql").readAllBytes();
            connection.createStatement().execute(new String(tables));
        }
        List<Scheduler> cluster = List.of(scheduler(arguments[0], 1), scheduler(arguments[0], 2), scheduler(arguments[0], 3));
        Scheduler first = cluster.get(0), last = cluster.get(2);
        try {
            first.addJob(JobBuilder.newJob(Mail.class).withIdentity("mail").storeDurably().build(), false);
            first.addJob(JobBuilder.newJob(Count.class).withIdentity("count").usingJobData("count", 0).storeDurably().build(), false);
            for (Scheduler scheduler : cluster) scheduler.start();
            List<String> wanted = new ArrayList<>();
            for (int n = 0; n < TRIGGERS; n++) {
                wanted.add("customer " + (10 + n));
                cluster.get(n % 3).scheduleJob(TriggerBuilder.newTrigger().forJob("mail").usingJobData("to", wanted.get(n)).build());
                if (n < COUNTS) cluster.get(n % 3).triggerJob(JobKey.jobKey("count"));
            }
            while (!last.getTriggerKeys(GroupMatcher.anyTriggerGroup()).isEmpty()) Thread.sleep(200);
            assert fired.stream().sorted().toList().equals(wanted) : fired;
            assert last.getJobDetail(JobKey.jobKey("count")).getJobDataMap().getInt("count") == COUNTS;

            TriggerKey yearly = TriggerKey.triggerKey("yearly", "reports");
            first.scheduleJob(TriggerBuilder.newTrigger().withIdentity(yearly).forJob("mail")
                .withSchedule(CronScheduleBuilder.cronSchedule("0 0 0 1 1 ? 2099")).build());
            first.pauseTriggers(GroupMatcher.triggerGroupStartsWith("rep"));
            assert last.getTriggerState(yearly) == Trigger.TriggerState.PAUSED;
            assert last.deleteJob(JobKey.jobKey("mail")) && !first.checkExists(yearly);
        } finally {
            for (Scheduler scheduler : cluster) scheduler.shutdown(true);
        }
        System.out.println("checked");
    }
}
