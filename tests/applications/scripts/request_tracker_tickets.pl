# Uses Request Tracker through the library behind its pages. `open` creates tickets in four processes, and `check` searches them.
use strict;
use warnings;
use lib '/usr/share/request-tracker5/lib';
use RT;
use MIME::Entity;

my ($CLIENTS, $TICKETS_EACH) = (4, 3);
RT::LoadConfig();
RT::Init();

sub expect {
    my ($found, $wanted) = @_;
    die "expected $wanted, found $found" if $found ne $wanted;
}

# A method returns a true value, or a false one and the reason.
sub succeed {
    $_[0] or die "refused: $_[-1]";
    return $_[0];
}

sub load {
    my ($class, $key) = @_;
    my $record = $class->new(RT->SystemUser);
    $record->Load($key);
    succeed($record->Id, "no $class $key");
    return $record;
}

sub subjects {
    my ($query, $user) = @_;
    my $tickets = RT::Tickets->new($user ? RT::CurrentUser->new($user) : RT->SystemUser);
    succeed($tickets->FromSQL($query));
    $tickets->OrderBy(FIELD => 'Subject');
    my @found = map { $_->Subject } @{ $tickets->ItemsArrayRef };
    expect($tickets->CountAll, scalar @found);
    return join ' ', @found;
}

sub open_tickets {
    my ($client) = @_;
    for my $n (1 .. $TICKETS_EACH) {
        my $message = MIME::Entity->build(Data => $n == 1 ? 'The printers are burning' : 'No coffee');
        succeed(RT::Ticket->new(RT->SystemUser)->Create(Queue => 'General', Subject => "$client-$n", Requestor => "user$client",
                                                        MIMEObj => $message, 'CustomField-' . load('RT::CustomField', 'Floor')->Id => $n));
        # RT locks the ticket, and adds the minutes to the value that it then reads.
        succeed(load('RT::Ticket', 1)->Comment(Content => 'Mine too', TimeTaken => 5));
    }
}

if ($ARGV[0] eq 'open') {
    succeed(RT::CustomField->new(RT->SystemUser)->Create(Name => 'Floor', Type => 'FreeformSingle', Queue => 'General'));
    succeed(RT::User->new(RT->SystemUser)->Create(Name => "user$_", EmailAddress => "user$_\@example.com")) for 1 .. $CLIENTS;
    my $queue = load('RT::Queue', 'General');
    succeed($queue->RoleGroup('Requestor')->PrincipalObj->GrantRight(Right => 'ShowTicket', Object => $queue));
    succeed(RT::Ticket->new(RT->SystemUser)->Create(Queue => 'General', Subject => 'outage'));
    $RT::Handle->Disconnect;
    for my $client (1 .. $CLIENTS) {
        next if fork;
        RT::ConnectToDatabase();
        open_tickets($client);
        exit;
    }
    expect($?, 0) while wait > 0;
} else {
    my $outage = load('RT::Ticket', 1);
    expect($outage->TimeWorked, 5 * $CLIENTS * $TICKETS_EACH);
    expect(subjects("Content LIKE 'printer burns'"), '1-1 2-1 3-1 4-1');
    expect(subjects("CF.{Floor} = '2' AND Requestor.EmailAddress != 'user1\@example.com'"), '2-2 3-2 4-2');
    expect(subjects("Status = '__Active__'", 'user3'), '3-1 3-2 3-3');
    succeed(load('RT::Ticket', 2)->MergeInto(1));
    succeed($outage->SetOwner('root'));
    succeed($outage->SetStatus('resolved'));
    expect(subjects("Status = 'resolved' AND Owner = 'root' AND Resolved > '1 day ago'"), 'outage');
}
print "checked\n";
