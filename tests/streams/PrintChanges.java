// Runs Debezium's embedded engine with the properties of a file, and prints each event as a line of JSON.

import io.debezium.engine.ChangeEvent;
import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.FileReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Properties;

public class PrintChanges {
    public static void main(String[] arguments) throws Exception {
        Properties properties = new Properties();
        properties.load(new FileReader(arguments[0]));
        PrintStream events = new PrintStream(new FileOutputStream(FileDescriptor.out), true, StandardCharsets.UTF_8);
        // For the log.
        System.setOut(System.err);
        DebeziumEngine.create(Json.class)
            .using(properties)
            .using((isSuccess, message, error) -> {
                System.err.println(message);
                if (error != null) {
                    error.printStackTrace();
                }
                Runtime.getRuntime().halt(1);
            })
            .notifying((batch, committer) -> {
                for (ChangeEvent<String, String> event : batch) {
                    // An event is in the pipe before its offset is stored.
                    events.println(event.value());
                    committer.markProcessed(event);
                }
                committer.markBatchFinished();
            })
            .build()
            .run();
    }
}
