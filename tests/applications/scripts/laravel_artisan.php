<?php
// The `artisan` of a small Laravel shop. Its queue, cache and locks are in the database.

require 'Illuminate/autoload.php';
require 'Doctrine/DBAL/autoload.php';

use Illuminate\Contracts;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\SoftDeletes;
use Illuminate\Database\Migrations\Migration;
use Illuminate\Database\Schema\Blueprint;
use Illuminate\Foundation;
use Illuminate\Support\Facades\{Artisan, Cache, DB, Queue, Schema};

function expect(mixed $found, mixed $wanted): void
{
    if ($found !== $wanted) {
        throw new RuntimeException('expected ' . json_encode($wanted) . ', found ' . json_encode($found));
    }
}

class CreateShop extends Migration
{
    public function up(): void
    {
        Schema::create('products', function (Blueprint $table) {
            $table->id();
            $table->string('name', 20)->unique();
            $table->text('description')->fulltext()->comment('For the search');
            $table->enum('state', ['new', 'sold out'])->default('new');
            $table->integer('amount')->default(0);
            $table->jsonb('details')->nullable();
            $table->timestampsTz();
            $table->softDeletes();
        });
        Schema::create('orders', function (Blueprint $table) {
            $table->id()->generatedAs()->always();
            $table->foreignId('product_id')->constrained()->cascadeOnDelete();
            $table->integer('shipments')->default(0);
            $table->boolean('shipped')->storedAs('shipments > 0');
            $table->timestamps();
        });
        Schema::create('jobs', function (Blueprint $table) {
            $table->id();
            $table->string('queue')->index();
            $table->longText('payload');
            $table->unsignedTinyInteger('attempts');
            $table->unsignedInteger('reserved_at')->nullable();
            $table->unsignedInteger('available_at');
            $table->unsignedInteger('created_at');
        });
        foreach (['cache' => 'value', 'cache_locks' => 'owner'] as $name => $column) {
            Schema::create($name, function (Blueprint $table) use ($column) {
                $table->string('key')->primary();
                $table->text($column);
                $table->integer('expiration');
            });
        }
    }
}

// Doctrine DBAL reads the table from the catalog, and derives these changes.
class ChangeShop extends Migration
{
    public function up(): void
    {
        Schema::table('products', function (Blueprint $table) {
            $table->string('name', 100)->change();
            $table->renameColumn('amount', 'stock');
        });
    }

    public function down(): void
    {
        Schema::table('products', fn (Blueprint $table) => $table->renameColumn('stock', 'amount'));
    }
}

class Product extends Model
{
    use SoftDeletes;

    protected $guarded = [];
    protected $casts = ['details' => 'array'];

    public function orders()
    {
        return $this->hasMany(Order::class);
    }
}

class Order extends Model
{
}

class Ship implements Contracts\Queue\ShouldQueue
{
    public function __construct(public int $order)
    {
    }

    public function handle(): void
    {
        Order::whereKey($this->order)->increment('shipments');
        Cache::increment('shipped');
    }
}

function stock(int $amount): void
{
    Product::create(['name' => 'pencil', 'description' => 'Writes thin lines', 'details' => ['colors' => ['red', 'blue']]]);
    Product::upsert([['name' => 'pencil', 'description' => '', 'stock' => $amount],
                     ['name' => str_repeat('paper', 10), 'description' => 'White', 'stock' => 1]], ['name'], ['stock']);
    Cache::forever('shipped', 0);
    Cache::forever('bought', 0);
}

function buy(int $amount): void
{
    for ($n = 0; $n < $amount; $n++) {
        DB::transaction(function () {
            $product = Product::where('name', 'pencil')->lockForUpdate()->sole();
            $product->update(['stock' => $product->stock - 1]);
            Queue::push(new Ship($product->orders()->create()->id));
        });
        // Only the lock protects this counter.
        Cache::lock('counter', 600)->block(600, fn () => Cache::forever('bought', Cache::get('bought') + 1));
    }
}

function check(int $amount): void
{
    expect([Cache::get('bought'), Cache::get('shipped'), DB::table('jobs')->count()], [$amount, $amount, 0]);
    $pencil = Product::whereFullText('description', 'writing line')->whereJsonContains('details->colors', 'red')
        ->withCount(['orders' => fn ($orders) => $orders->where('shipped', true)->where('shipments', 1)])->sole();
    expect([$pencil->name, $pencil->stock, $pencil->orders_count], ['pencil', 0, $amount]);
    // Laravel finds the rows of an UPDATE or DELETE with a join or a limit by their ctid.
    expect(DB::table('products')->join('orders', 'products.id', 'product_id')->update(['state' => 'sold out', 'details->sold' => true]), 1);
    expect(Product::where('details->sold', true)->pluck('state')->all(), ['sold out']);
    expect(DB::table('orders')->orderBy('id')->limit(3)->delete(), 3);
    $page = Order::orderBy('id')->paginate(5, page: 2);
    expect([$page->total(), $page->pluck('id')->all()], [$amount - 3, range(9, 13)]);
    $pencil->delete();
    expect([Product::count(), Product::withTrashed()->count()], [1, 2]);
    $pencil->forceDelete();
    expect(Order::count(), 0);
    $table = DB::connection()->getDoctrineSchemaManager()->listTableDetails('products');
    expect([$table->getColumn('name')->getLength(), $table->getColumn('state')->getDefault(), $table->getColumn('description')->getComment(),
            $table->getIndex('products_name_unique')->getColumns()], [100, 'new', 'For the search', ['name']]);
}

class Kernel extends Foundation\Console\Kernel
{
    protected function commands(): void
    {
        foreach (['stock', 'buy', 'check'] as $name) {
            Artisan::command("shop:$name {amount}", fn (int $amount) => $name($amount));
        }
    }
}

$app = new Foundation\Application(__DIR__);
$app->singleton(Contracts\Console\Kernel::class, Kernel::class);
$app->singleton(Contracts\Debug\ExceptionHandler::class, Foundation\Exceptions\Handler::class);
exit($app->make(Contracts\Console\Kernel::class)->handle(new Symfony\Component\Console\Input\ArgvInput(), new Symfony\Component\Console\Output\ConsoleOutput()));
