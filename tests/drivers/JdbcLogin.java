import java.sql.DriverManager;
import java.sql.SQLException;

/** Logs in with each URL. Prints one line for each: the role and whether it uses TLS, or the error. */
class JdbcLogin {
    public static void main(String[] urls) {
        for (String url : urls) {
            String who = "SELECT current_user || ' ' || ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
            try (var connection = DriverManager.getConnection(url);
                    var rows = connection.createStatement().executeQuery(who)) {
                rows.next();
                System.out.println(rows.getString(1));
            } catch (SQLException error) {
                System.out.println(error.getMessage().replace('\n', ' '));
            }
        }
    }
}
